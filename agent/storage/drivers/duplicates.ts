/**
 * Detects snapshots that only duplicate an earlier one, so that a rollback can discard them without a recovery point.
 * They arise when a guest stops, and each of its replication jobs snapshots the same data.
 */
import type { VolumeState } from "./driver.ts";
import { isUserId, type JobId } from "./names.ts";
import type { ReplicationStorage } from "./replication-storage.ts";
import type { Snapshot, SnapshotRef } from "./snapshot.ts";

/**
 * Whether the stamps indicate that the guest wrote nothing after the snapshot `base`, so that later snapshots duplicate
 * it. This is only a hint: stamps miss a guest that was started outside Quorate.
 */
export function seemsDuplicated(state: VolumeState, base: Snapshot): boolean {
  const later = after(state, base);
  // Use this node's stamp of `base`. `base.stamp` may come from a peer site, whose run numbers are not comparable.
  const own = state.versions.at(-later.length - 1)?.stamp ?? base.stamp;
  const isOfRun = ({ job, stamp }: Snapshot) => job !== undefined && stamp?.run === own?.run;
  return (
    (own?.final === true || base.stamp?.final === true) &&
    !state.writtenBytes &&
    later.length > 0 &&
    later.every(isOfRun)
  );
}

/**
 * Destroys the snapshots after `base`, if the storage confirms that all have the same content as `base`.
 * @returns whether there were any, and all were destroyed
 */
export async function discardDuplicates(
  storage: ReplicationStorage,
  state: VolumeState,
  job: JobId,
  base: SnapshotRef,
): Promise<boolean> {
  const later = after(state, base);
  if (later.some((snapshot) => isUserId(snapshot.job))) return false;
  for (const snapshot of later)
    if (snapshot.job === undefined || (await storage.isSame?.(state.id, base, snapshot)) !== true) return false;
  return later.length > 0 && (await storage.discard(state.id, job, later)).kept.length === 0;
}

function after({ versions }: VolumeState, base: SnapshotRef): Snapshot[] {
  const index = versions.findIndex(({ id, name }) => id === base.id && name === base.name);
  return index === -1 ? [] : versions.slice(index + 1);
}
