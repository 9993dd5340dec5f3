/** Finds out that a run has nothing to send. */
import type { Host } from "../host/index.ts";
import {
  type GuestVolume,
  isOwnerId,
  type Observed,
  type ReplicationStorage,
  type Stamp,
  type Version,
  type VersionRef,
  type VolumeState,
  volumeName,
} from "../storage/index.ts";
import type { ReplicationRequest } from "./request.ts";

/** A copy, and the version that it ends with. */
export interface Current {
  readonly ref: GuestVolume;
  readonly last: Version;
}

/**
 * The ends of the copies, if they are of one snapshot that may still be current. Only the storages can tell whether it is.
 * @param stamp for a snapshot that would be taken now
 */
export function confirmable(
  { job, mirror, volumes }: ReplicationRequest,
  disks: readonly VolumeState[],
  copies: readonly VolumeState[],
  stamp: Stamp,
): Current[] | undefined {
  const name = copies[0]?.versions.at(-1)?.name;
  const current = [];
  for (const [i, ref] of volumes.entries()) {
    const [disk, copy] = [disks[i], copies[i]];
    const last = copy?.versions.at(-1);
    // An agent that tells no stamps takes no confirmation.
    if (last?.stamp === undefined || last.name !== name || copy?.replicaOf !== job) return undefined;
    const at = disk?.versions.findIndex(({ id }) => id === last.id) ?? -1;
    // A snapshot of a user or a backup has to travel, even if nothing was written.
    if (at < 0 || disk?.versions.slice(at + 1).some((newer) => isOwnerId(newer.job))) return undefined;
    // Each site counts the runs itself.
    const { run, epoch = 0 } = (mirror === undefined ? last : disk?.versions[at])?.stamp ?? {};
    if (run !== stamp.run || disk?.writtenBytes || (mirror !== undefined && epoch !== mirror.epoch)) return undefined;
    current.push({ ref, last });
  }
  return current;
}

/** Versions never change, so a comparison stays true. By host, then by job and volume: the last two ids that had the same content. */
const compared = new WeakMap<Host, Map<string, string>>();

/** Whether the disk had the content of this version when it was observed. Other jobs may have taken snapshots since that version. */
export async function hasContentOf(
  { host, job, storage }: { host: Host; job: string; storage: ReplicationStorage | undefined },
  { state, isUnchanged }: Observed,
  version: VersionRef,
): Promise<boolean> {
  const at = state.versions.findIndex(({ id }) => id === version.id);
  const newest = state.versions.at(-1);
  if (!isUnchanged || at < 0 || newest === undefined) return false;
  const later = state.versions.slice(at + 1);
  if (later.every(({ writtenBytes }) => writtenBytes !== undefined))
    return later.every(({ writtenBytes }) => writtenBytes === 0);
  const known = compared.get(host) ?? new Map<string, string>();
  const [key, pair] = [`${job} ${volumeName(state.id)}`, `${version.id} ${newest.id}`];
  if (known.get(key) === pair) return true;
  if ((await storage?.isSame?.(state.id, version, newest)) !== true) return false;
  compared.set(host, known.set(key, pair));
  return true;
}
