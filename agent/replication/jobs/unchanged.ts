/** Detects that a replication run has nothing to send, because the guest has not written since the last one. */

import { RecentMap } from "../../../lib/recent-map.ts";
import type { Host } from "../../host/index.ts";
import {
  byStorage,
  type GuestVolume,
  hasSameWrites,
  isRetainedId,
  type Observed,
  type ReplicationStorage,
  type Snapshot,
  type SnapshotRef,
  type Stamp,
  type VolumeRef,
  type VolumeState,
  volumeName,
} from "../../storage/drivers/index.ts";
import { hasConsent } from "./conflicting-copies.ts";
import type { ReplicationParts, ReplicationRequest } from "./request.ts";

/** A volume, and the newest snapshot of its copy. */
interface Current {
  readonly ref: GuestVolume;
  readonly last: Snapshot;
}

/**
 * The result if a replication run has nothing to send: the copies have all the guest's writes up to `stamp.dataTime`.
 */
export interface Unchanged {
  readonly kind: "Unchanged";
  readonly disks: readonly VolumeState[];
  readonly current: readonly Current[];
  readonly stamp: Stamp;
}

/** The sending side of a replication run. */
export interface Source {
  readonly request: ReplicationRequest;
  readonly parts: Pick<ReplicationParts, "host" | "survey">;
  readonly storage: (volume: VolumeRef) => ReplicationStorage | undefined;
  /** Computes the stamp (run number, sequence, data time) of a snapshot taken now, or at the time `observedMs`. */
  readonly stamp: (disks: readonly VolumeState[], observedMs?: number) => Promise<Stamp | undefined>;
}

/**
 * Checks with a fresh storage query that the guest's disks still match the copies. The query follows the stamp, so it
 * covers all writes up to the stamp's time. A stopped guest is checked too: it may have been started outside Quorate.
 */
export async function unchangedByOwnCheck(
  source: Source,
  disks: readonly VolumeState[],
  copies: readonly VolumeState[],
): Promise<Unchanged | undefined> {
  const { request, storage } = source;
  const stamp = request.skipsUnchanged ? await source.stamp(disks) : undefined;
  const current = stamp && confirmable(request, disks, copies, stamp);
  if (stamp === undefined || current === undefined) return undefined;
  const observed = await byStorage(request.volumes, (first, all) => storage(first)?.observe?.(all, "Fresh"));
  return (await areCurrent(source, current, observed)) ? { kind: "Unchanged", disks, current, stamp } : undefined;
}

/** Checks that the guest's disks match the copies, using a recent storage query that idle jobs share to save work. */
export async function unchangedBySharedCheck(
  source: Source,
  copies: readonly VolumeState[],
): Promise<Unchanged | undefined> {
  const { request, parts, storage } = source;
  if (!request.skipsUnchanged || hasConsent(request)) return undefined;
  const surveyed = await parts.survey?.of(request.volumes, storage);
  if (surveyed === undefined) return undefined;
  const disks = surveyed.disks.map(({ state }) => state);
  const stamp = await source.stamp(disks, surveyed.wallMs);
  const current = stamp && confirmable(request, disks, copies, stamp);
  if (stamp === undefined || current === undefined) return undefined;
  // The guest is stopped now, but may have written after `surveyed` was read. So those results cannot prove that a copy
  // has the guest's last writes, as a `final` stamp would claim.
  if (stamp.final && current.some(({ last }) => last.stamp?.final !== true)) return undefined;
  if (current.some(({ last }) => Date.parse(last.stamp?.dataTime ?? "") > surveyed.wallMs)) return undefined;
  return (await areCurrent(source, current, surveyed.disks)) ? { kind: "Unchanged", disks, current, stamp } : undefined;
}

async function areCurrent(
  { request: { job }, parts: { host }, storage }: Source,
  current: readonly Current[],
  observed: readonly (Observed | undefined)[],
): Promise<boolean> {
  for (const [i, { ref, last }] of current.entries()) {
    const disk = observed[i];
    if (disk === undefined || !(await hasContentOf({ host, job, storage: storage(ref) }, disk, last))) return false;
  }
  return true;
}

/**
 * Checks by metadata alone whether the target's copies may be up to date. The caller must still check for disk writes.
 * @param stamp the stamp that a snapshot taken now would get
 * @returns each copy's newest snapshot, or undefined if something must be sent
 */
function confirmable(
  request: ReplicationRequest,
  disks: readonly VolumeState[],
  copies: readonly VolumeState[],
  stamp: Stamp,
): Current[] | undefined {
  const name = copies[0]?.versions.at(-1)?.name;
  const current = [];
  for (const [i, ref] of request.volumes.entries()) {
    const [disk, copy] = [disks[i], copies[i]];
    const last = copy?.versions.at(-1);
    if (last === undefined || last.name !== name || copy?.replicaOf !== request.job) return undefined;
    if (disk === undefined || disk.writtenBytes || !mayRestamp(request, disk, last, stamp)) return undefined;
    current.push({ ref, last });
  }
  return current;
}

/** Whether the copy's snapshot `last` can stand for a new one of `disk`, provided that nothing was written. */
function mayRestamp({ mirror }: ReplicationRequest, { versions }: VolumeState, last: Snapshot, stamp: Stamp): boolean {
  const at = versions.findIndex(({ id }) => id === last.id);
  // The copy also needs the snapshots taken for a GuestSnapshot, Backup or mirror.
  if (last.stamp === undefined || at < 0 || versions.slice(at + 1).some(({ job }) => isRetainedId(job))) return false;
  const taken = versions[at]?.stamp;
  // A volume that has left the run has this snapshot too, and may have been written since.
  const hasSameVolumes = taken?.volumeNames?.join() === stamp.volumeNames?.join();
  if (mirror === undefined) return last.stamp.run === stamp.run && (hasSameVolumes || hasSameWrites(taken, stamp));
  // The peer site's run numbers are not comparable, so the local snapshot's counts.
  return taken?.run === stamp.run && taken.epoch === mirror.epoch && hasSameVolumes;
}

/** Caches the last pair of snapshot ids with equal content, by host, job and volume. Snapshots are immutable. */
const compared = new WeakMap<Host, RecentMap<string, string>>();

/** Whether the observed disk has the same content as `snapshot`, which need not be its newest snapshot. */
export async function hasContentOf(
  { host, job, storage }: { host: Host; job: string; storage: ReplicationStorage | undefined },
  { state, isUnchanged }: Observed,
  snapshot: SnapshotRef,
): Promise<boolean> {
  const at = state.versions.findIndex(({ id }) => id === snapshot.id);
  const newest = state.versions.at(-1);
  if (!isUnchanged || at < 0 || newest === undefined) return false;
  const later = state.versions.slice(at + 1);
  if (later.every(({ writtenBytes }) => writtenBytes !== undefined))
    return later.every(({ writtenBytes }) => writtenBytes === 0);
  const known = compared.getOrInsertComputed(host, () => new RecentMap());
  const [key, pair] = [`${job} ${volumeName(state.id)}`, `${snapshot.id} ${newest.id}`];
  if (known.get(key) !== pair && (await storage?.isSame?.(state.id, snapshot, newest)) !== true) return false;
  known.set(key, pair);
  return true;
}
