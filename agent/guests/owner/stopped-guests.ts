import { type Guest, isNewestOn } from "../../../crds/index.ts";
import { QuorateError } from "../../../lib/errors.ts";
import { ConflictError } from "../../../lib/kube/index.ts";
import type { GuestLocks, Holder } from "../../runtime/index.ts";
import {
  type GuestDefinition,
  type GuestRecords,
  type Guests,
  guestDefinition,
  StartRefused,
} from "../drivers/index.ts";
import { stampRun } from "./lineage.ts";
import type { StartDisksOptions } from "./start-disks.ts";

export interface StoppedGuestsOptions extends Omit<StartDisksOptions, "drivers"> {
  readonly drivers: Pick<Guests, "states">;
  readonly locks: GuestLocks;
  readonly memory: GuestRecords;
  /** See `GuestWatch.holds`. */
  readonly holds?: (guest: Guest, changes: boolean) => Promise<number | undefined>;
  readonly guest: (name: string) => Guest | undefined;
}

/** While one of these holds the lock, the guest may get a process, or its disks may change. */
export const CHANGING = ["Start", "Lineage", "Restore"] as const;
/** A run that is aborted ends within seconds. */
const LOCK_WITHIN_MS = 60_000;
const CACHE_MS = 1_000;

/** What other operations may do with guests that have no process on this host. */
export interface StoppedGuests {
  /** Whether the guest has no process here, and is neither being started nor restored. */
  readonly isAtRest: (guest: Guest) => Promise<boolean>;
  /**
   * Replaces disks of a guest. Meanwhile it is neither started, nor moved, nor replicated.
   * @param restore its name in messages; see `Holder` for `isRepair`
   * @param signal ends the wait for the lock
   * @throws QuorateError NotStopped, Locked, NotPrimary, GuestNotFound
   */
  readonly whileStopped: (
    guest: string,
    restore: Pick<Holder, "name" | "isRepair">,
    work: () => Promise<void>,
    signal?: AbortSignal,
  ) => Promise<void>;
}

export function stoppedGuests(options: StoppedGuestsOptions): StoppedGuests {
  const { node, namespace, drivers, locks, memory, storages } = options;
  const requireStopped = async (name: string) => {
    if (!(await runsHere(drivers, guestDefinition(knownGuest(options, name), namespace)))) return;
    throw new QuorateError(
      "NotStopped",
      `${name} runs on ${node}; first: kubectl quorate stop ${name} -n ${namespace}`,
    );
  };
  const beginRun = async (name: string) => {
    const guest = knownGuest(options, name);
    // A new run here would make old disks count as the newest.
    if (guest.status?.nodeName !== node || guest.status.lastNodeName !== node) return;
    const volumes = storages.localVolumes(guest).filter(({ volume }) => isNewestOn(node, guest, volume));
    await stampRun(volumes, await options.holds?.(guest, true), options);
  };
  return {
    isAtRest: async (guest) => {
      const isChanging = () => locks.isHeld(guest.metadata.name, ...CHANGING);
      // A start may end between the host's answer and the check after it.
      if (isChanging()) return false;
      const [status] = await drivers.states([guestDefinition(guest, namespace)]);
      return status?.state === "Stopped" && !isChanging();
    },
    whileStopped: async (name, restore, work, signal) => {
      // Also before the lock, so that a refused restore aborts no run.
      await requireStopped(name);
      using _lock = await locks.acquire(name, { ...restore, operation: "Restore", timeoutMs: LOCK_WITHIN_MS }, signal);
      await requireStopped(name);
      signal?.throwIfAborted();
      // The agent's own report of a lock may have changed the Guest a moment ago.
      await beginRun(name).catch(async (error: unknown) => {
        if (!(error instanceof ConflictError)) throw error;
        await options.clock.sleep(CACHE_MS);
        await beginRun(name);
      });
      await memory.hardware.endGeneration(knownGuest(options, name)).then(work);
    },
  };
}

/** Asks the host, because an earlier answer may be older than a start. @throws StartRefused if it cannot tell */
export async function runsHere(drivers: Pick<Guests, "states">, definition: GuestDefinition): Promise<boolean> {
  const [status] = await drivers.states([definition]);
  if (status?.state === "Stopped") return false;
  if (status?.state === "Running" || status?.state === "Paused") return true;
  const why = status?.message ?? `it is ${(status?.state ?? "Unknown").toLowerCase()}`;
  throw new StartRefused("GuestStateUnknown", `whether Guest "${definition.name}" runs here is unknown: ${why}`);
}

export function knownGuest({ guest, node }: Pick<StoppedGuestsOptions, "guest" | "node">, name: string): Guest {
  const found = guest(name);
  if (found === undefined) throw new QuorateError("GuestNotFound", `Guest "${name}" is not known on ${node} yet`);
  return found;
}
