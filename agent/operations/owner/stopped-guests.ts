import { type Guest, isNewestOn } from "../../../crds/index.ts";
import { QuorateError } from "../../../lib/errors.ts";
import { ConflictError } from "../../../lib/kube/index.ts";
import type { Collaborators, ContextOf } from "../../context.ts";
import {
  type GuestDefinition,
  type GuestRecords,
  type Guests,
  guestDefinition,
  StartRefused,
} from "../../guests/drivers/index.ts";
import type { GuestLocks, Holder } from "../../runtime/index.ts";
import { stampRun } from "./lineage.ts";
import type { StartDisksOptions } from "./start-disks.ts";

export interface StoppedGuestsOptions extends Omit<StartDisksOptions, "drivers"> {
  readonly drivers: Pick<Guests, "states">;
  readonly locks: GuestLocks;
  readonly guestRecords: GuestRecords;
  /** Records in Guest.status that this node has the newest disks. Returns the run number; a new one if `changes`. */
  readonly holds: (guest: Guest, changes: boolean) => Promise<number | undefined>;
  readonly guest: (name: string) => Guest | undefined;
}

/** The kinds of guest lock whose holder may start the guest or change its disks. */
export const CHANGING = ["Start", "Lineage", "Restore"] as const;
/** How long a Restore waits for the guest's lock. A replication run that holds the lock aborts within seconds. */
const LOCK_WITHIN_MS = 60_000;
const CACHE_MS = 1_000;

/** A request to replace a guest's disks. */
interface Replacement extends Pick<Holder, "name" | "isRepair"> {
  /** Reads the request again under the guest's lock. @throws QuorateError if it was withdrawn */
  readonly confirm?: () => Promise<void>;
}

/** Access to guests that have no process on this host. */
export interface StoppedGuests {
  /** Whether the guest has no process here, and is neither being started nor restored. */
  readonly isAtRest: (guest: Guest) => Promise<boolean>;
  /**
   * Runs `work`, which replaces a stopped guest's disks, under a lock that excludes starts, moves and replication.
   * @param restore identifies the Restore that holds the lock
   * @param signal aborts the wait for the lock
   * @throws QuorateError NotStopped, Locked, NotPrimary, GuestNotFound, Aborted
   */
  readonly whileStopped: (
    guest: string,
    restore: Replacement,
    work: () => Promise<void>,
    signal?: AbortSignal,
  ) => Promise<void>;
}

export function stoppedGuests(
  context: ContextOf<StoppedGuestsOptions>,
  collaborators: Collaborators<StoppedGuestsOptions>,
): StoppedGuests {
  const options = { ...context, ...collaborators };
  const { node, namespace, drivers, locks, guestRecords, storages } = options;
  const requireStopped = async (name: string) => {
    if (!(await runsHere(drivers, guestDefinition(knownGuest(options, name), namespace)))) return;
    throw new QuorateError(
      "NotStopped",
      `${name} runs on ${node}; first: kubectl quorate stop ${name} -n ${namespace}`,
    );
  };
  const beginRun = async (name: string) => {
    const guest = knownGuest(options, name);
    // Stamping this node's disks with a new run number declares them the guest's newest data. Skip that unless the
    // guest is bound to this node and also last ran here, because another node could have newer data.
    if (guest.status?.nodeName !== node || guest.status.lastNodeName !== node) return;
    const volumes = storages.localVolumes(guest).filter(({ volume }) => isNewestOn(node, guest, volume));
    await stampRun(guest, volumes, await options.holds(guest, true), options);
  };
  return {
    isAtRest: async (guest) => {
      const isChanging = () => locks.isHeld(guest.metadata.name, ...CHANGING);
      // Check the guest's locks both before and after querying its state. A start in progress could finish, and unlock,
      // just after the driver has reported "Stopped".
      if (isChanging()) return false;
      const [status] = await drivers.states([guestDefinition(guest, namespace)]);
      return status?.state === "Stopped" && !isChanging();
    },
    whileStopped: async (name, { confirm, ...restore }, work, signal) => {
      // Refuse a running guest before locking it, because taking the lock aborts the guest's replication run.
      await requireStopped(name);
      using _lock = await locks.acquire(name, { ...restore, operation: "Restore", timeoutMs: LOCK_WITHIN_MS }, signal);
      await requireStopped(name);
      await confirm?.();
      signal?.throwIfAborted();
      // Retry a conflict once: locking the guest updates Guest.status, so the cached Guest may be briefly stale.
      await beginRun(name).catch(async (error: unknown) => {
        if (!(error instanceof ConflictError)) throw error;
        await options.clock.sleep(CACHE_MS);
        await beginRun(name);
      });
      await guestRecords.hardware.endGeneration(knownGuest(options, name)).then(work);
    },
  };
}

/** Whether the guest runs or is paused on this host, by an uncached query. @throws StartRefused if that is unknown */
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
