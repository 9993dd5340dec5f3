/** A run that has nothing to send. */
import {
  type GuestVolume,
  isOwnerId,
  type ReplicationStorage,
  type Stamp,
  type VolumeState,
} from "../storage/index.ts";
import type { ReplicationParts, ReplicationRequest, ReplicationSuccess } from "./request.ts";

export interface Compared {
  readonly ref: GuestVolume;
  readonly storage: ReplicationStorage | undefined;
  readonly disk: VolumeState | undefined;
  readonly copy: VolumeState | undefined;
}

/**
 * Tells the target that its copy is still current, if no volume has changed since one snapshot that the copy ends with.
 * @param stamp for a snapshot that would have been taken before this call
 * @returns undefined if a snapshot has to be sent
 */
export async function confirmUnchanged(
  { job, mirror }: ReplicationRequest,
  { target }: Pick<ReplicationParts, "target">,
  volumes: readonly Compared[],
  stamp: Stamp,
): Promise<Omit<ReplicationSuccess, "durationSeconds"> | undefined> {
  const name = volumes[0]?.copy?.versions.at(-1)?.name;
  const current = [];
  for (const { ref, storage, disk, copy } of volumes) {
    const last = copy?.versions.at(-1);
    // An agent that tells no stamps takes no confirmation.
    if (last?.stamp === undefined || last.name !== name || copy?.replicaOf !== job) return undefined;
    const at = disk?.versions.findIndex(({ id }) => id === last.id) ?? -1;
    // A snapshot of a user or a backup has to travel, even if nothing was written.
    if (at < 0 || disk?.versions.slice(at + 1).some((newer) => isOwnerId(newer.job))) return undefined;
    // Each site counts the runs itself.
    const { run, epoch = 0 } = (mirror === undefined ? last : disk?.versions[at])?.stamp ?? {};
    if (mirror !== undefined && epoch !== mirror.epoch) return undefined;
    // The storage is asked even about a final copy: somebody may have started the guest by hand, which no run counts.
    if (run !== stamp.run || (await storage?.isUnchanged?.(ref, last)) !== true) return undefined;
    current.push({ ref, last });
  }
  for (const { ref, last } of current) await target.confirm(job, ref, last, stamp);
  return {
    snapshot: name ?? "",
    createdAt: Date.parse(stamp.dataTime) / 1000,
    volumes: current.map(({ ref, last }) => ({ volume: ref.volume, kind: "incremental", id: last.id, bytes: 0 })),
    bytes: 0,
  };
}
