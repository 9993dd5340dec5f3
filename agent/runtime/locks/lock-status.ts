import { GUESTS, type Guest, manualLock } from "../../../crds/index.ts";
import { ConflictError, type KubeApi } from "../../../lib/kube/index.ts";
import { patchStatus } from "../status-writer.ts";
import { describeHolder, type Holder } from "./conflicts.ts";
import type { GuestLocks } from "./guest-locks.ts";

interface LockStatusOptions {
  readonly node: string;
  readonly client: Pick<KubeApi, "mergePatch">;
  readonly locks: GuestLocks;
  readonly caches: { guests(): readonly Guest[] };
}

interface Shown {
  /** The value for `Guest.status.lock`. Absent if the operation is still waiting. */
  readonly lock?: string;
  readonly message: string;
}

/**
 * Maps operations to `Guest.status.lock` values, most important first. Add no new values: the CRM of the last release would not clear
 * them after a fence. Replication and mirror runs are omitted, because they are too frequent.
 */
const SHOWN: readonly (readonly [Holder["operation"], string])[] = [
  ["MigrationCutover", "Migrate"],
  ["MigrationMemory", "Migrate"],
  ["MigrationShutdown", "Migrate"],
  ["MigrationTransfer", "Migrate"],
  ["VolumeSwitch", "Migrate"],
  ["VolumeMoveRestart", "Migrate"],
  ["VolumeMove", "Migrate"],
  ["Restore", "Rollback"],
  ["RestoreDownload", "Rollback"],
  ["Snapshot", "Snapshot"],
  ["Backup", "Backup"],
  ["BackupUpload", "Backup"],
  ["DiskExport", "Backup"],
];

/** Publishes the locks of this node's guests in their status, for information only. */
export class LockStatus {
  readonly #options: LockStatusOptions;
  /** The locks seen by the previous `report`, by message. A lock is published only when seen twice in a row. */
  #previous = new Set<string>();

  constructor(options: LockStatusOptions) {
    this.#options = options;
  }

  /** Updates the lock in each Guest's status. Called every second; a lock is shown once two calls in a row see it. */
  async report(): Promise<void> {
    const { node, caches } = this.#options;
    const previous = this.#previous;
    this.#previous = new Set();
    const writes = caches.guests().flatMap((guest) => {
      if (guest.status?.nodeName !== node) return [];
      const holder = this.#holderOf(guest);
      if (holder !== undefined) this.#previous.add(holder.message);
      const isLasting = previous.has(holder?.message ?? "");
      return this.#write(guest, isLasting ? holder : undefined) ?? [];
    });
    await Promise.all(writes);
  }

  #holderOf({ metadata: { name } }: Guest): Shown | undefined {
    const { locks } = this.#options;
    if (!locks.guests().includes(name)) return undefined;
    const holders = locks.holders(name);
    for (const [operation, lock] of SHOWN) {
      const holder = holders.find((each) => each.operation === operation);
      if (holder !== undefined) return { lock, message: `${name} is busy: ${describeHolder(holder)}` };
    }
    // The Guest's status reports only the operations in `SHOWN`, and none of them holds a lock on this guest. If one of
    // them is waiting for a lock, return a message that names it and the operation that it waits for.
    for (const [operation] of SHOWN) {
      const request = locks.waiting(name).find((each) => each.operation === operation);
      if (request !== undefined) return { message: `${request.message}; ${describeHolder(request)} waits` };
    }
    return undefined;
  }

  #write(guest: Guest, holder: Shown | undefined): Promise<void> | undefined {
    const { lock: shown, lockHolder } = guest.status ?? {};
    if (holder === undefined && lockHolder === undefined) return undefined;
    const manual = manualLock(guest);
    const own = manual === undefined ? holder?.lock : undefined;
    const lock = manual ?? own;
    if (lock === shown && holder?.message === lockHolder?.message) return undefined;
    const status = { lock: lock ?? null, lockHolder: holder ? { lock: own ?? null, message: holder.message } : null };
    // Write only if the Guest is unchanged, so as not to overwrite an administrator's new lock. The next call retries.
    return patchStatus(this.#options, GUESTS, guest, status, guest.metadata).catch((error: unknown) => {
      if (!(error instanceof ConflictError)) throw error;
    });
  }
}
