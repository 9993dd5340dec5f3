/** Indexes of Guests, their jobs and their HAResources, built once for each list of a watch cache. */
import { onceForEach } from "../../lib/memo.ts";
import type { Guest, HAResource, ReplicationJob } from "../types.ts";

export const guestsByName = onceForEach(
  (guests: readonly Guest[]): ReadonlyMap<string, Guest> =>
    new Map(guests.map((guest) => [guest.metadata.name, guest])),
);

export const guestsByVmid = onceForEach(
  (guests: readonly Guest[]): ReadonlyMap<number | undefined, readonly Guest[]> =>
    Map.groupBy(guests, ({ status }) => status?.vmid),
);

/** Guest name -> its ReplicationJobs. */
export const jobsByGuest = onceForEach(
  (jobs: readonly ReplicationJob[]): ReadonlyMap<string, readonly ReplicationJob[]> =>
    Map.groupBy(jobs, ({ spec }) => spec.guestName),
);

const guestsByNode = onceForEach((guests: readonly Guest[]) => Map.groupBy(guests, ({ status }) => status?.nodeName));

/** The Guests that are bound to the node. */
export function guestsBoundTo(node: string, guests: readonly Guest[]): readonly Guest[] {
  return guestsByNode(guests).get(node) ?? [];
}

/** The guests that a watchdog would end. An agent may close its watchdog once its guests are in `Freeze` or `Error`. */
export const guardedIn = onceForEach(
  (resources: readonly HAResource[]): ReadonlySet<string> =>
    new Set(
      resources.flatMap(({ metadata, status: { guarded, state } = {} }) =>
        guarded && state !== "Freeze" && state !== "Error" ? metadata.name : [],
      ),
    ),
);
