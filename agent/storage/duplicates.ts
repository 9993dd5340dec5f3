/**
 * When a guest ends, each of its jobs snapshots the same data. The guest goes on from one of these snapshots. The later
 * ones hold nothing that it lacks, so they are not worth a recovery point.
 */
import type { VolumeState } from "./driver.ts";
import { isUserId, type JobId } from "./names.ts";
import type { ReplicationStorage } from "./replication-storage.ts";
import type { Version, VersionRef } from "./version.ts";

/**
 * Whether the stamps say that the volume has only duplicates after `base`. They do not know of a guest that was started
 * by hand.
 */
export function seemsDuplicated(state: VolumeState, base: Version): boolean {
  const later = after(state, base);
  // Each site counts runs itself, so the other side's stamp of the base may name another run.
  const own = state.versions.at(-later.length - 1)?.stamp ?? base.stamp;
  const isOfRun = ({ job, stamp }: Version) => job !== undefined && stamp?.run === own?.run;
  return (
    (own?.final === true || base.stamp?.final === true) &&
    !state.writtenBytes &&
    later.length > 0 &&
    later.every(isOfRun)
  );
}

/**
 * Destroys the versions after `base`, if the storage confirms that each has its content.
 * @returns whether there were some, and all are gone
 */
export async function discardDuplicates(
  storage: ReplicationStorage,
  state: VolumeState,
  job: JobId,
  base: VersionRef,
): Promise<boolean> {
  const later = after(state, base);
  if (later.some((version) => isUserId(version.job))) return false;
  for (const version of later)
    if (version.job === undefined || (await storage.isSame?.(state.id, base, version)) !== true) return false;
  return later.length > 0 && (await storage.discard(state.id, job, later)).kept.length === 0;
}

function after({ versions }: VolumeState, base: VersionRef): Version[] {
  const index = versions.findIndex(({ id, name }) => id === base.id && name === base.name);
  return index === -1 ? [] : versions.slice(index + 1);
}
