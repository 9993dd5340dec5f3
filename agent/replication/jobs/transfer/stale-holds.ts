import { isRetainedId, type StorageDriver, type VolumeId } from "../../../storage/drivers/index.ts";

/**
 * Releases `zfs hold`s left on a copy from when the guest ran on this node. A replication job may hold another job's
 * snapshot as its base until its next send, which never comes once the guest has moved away.
 * @param names if given, only these snapshots are released
 * @returns whether a hold may have been released
 */
export async function releaseStaleHolds(
  driver: StorageDriver,
  volume: VolumeId,
  names?: readonly string[],
): Promise<boolean> {
  const snapshots = (await driver.inspect([volume]))[0]?.versions ?? [];
  const held = snapshots.filter(({ name, job, holds }) => job && holds > 0 && (names?.includes(name) ?? true));
  if (held.length === 0) return false;
  const heldNames = held.map(({ name }) => name);
  const listed = (await driver.replication?.holdsOn?.(volume, heldNames)) ?? [];
  // zfs-fuse lacks `zfs holds`, so assume a hold by every replication job that has a snapshot of the volume.
  const jobs = new Set((listed.length > 0 ? listed : snapshots).map(({ job }) => job));
  let isReleased = false;
  for (const job of jobs) {
    const borrowed = held.filter((snapshot) => snapshot.job !== job).map(({ name }) => name);
    if (job === undefined || isRetainedId(job) || borrowed.length === 0) continue;
    await driver.replication?.release(volume, job, borrowed);
    isReleased = true;
  }
  return isReleased;
}
