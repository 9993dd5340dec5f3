/** Detects that a replication run has nothing to send, because the guest has not written since the last one. */

import { RecentMap } from "../../../lib/recent-map.ts";
import type { Host } from "../../host/index.ts";
import {
  byStorage,
  type GuestVolume,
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
    // A copy without a stamp needs a new snapshot even if the guest wrote nothing.
    if (last?.stamp === undefined || last.name !== name || copy?.replicaOf !== job) return undefined;
    const at = disk?.versions.findIndex(({ id }) => id === last.id) ?? -1;
    // Do not skip the replication run if the copy lacks a snapshot taken for a GuestSnapshot, Backup or mirror.
    if (at < 0 || disk?.versions.slice(at + 1).some((newer) => isRetainedId(newer.job))) return undefined;
    // For a mirror, read the run number from the local snapshot: the peer site's run numbers are not comparable.
    const { run, epoch = 0 } = (mirror === undefined ? last : disk?.versions[at])?.stamp ?? {};
    if (run !== stamp.run || disk?.writtenBytes || (mirror !== undefined && epoch !== mirror.epoch)) return undefined;
    // A volume that has left the set has this snapshot too, and may have been written since.
    if (disk?.versions[at]?.stamp?.volumeNames?.join() !== stamp.volumeNames?.join()) return undefined;
    current.push({ ref, last });
  }
  return current;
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
  const known = compared.get(host) ?? new RecentMap<string, string>();
  const [key, pair] = [`${job} ${volumeName(state.id)}`, `${snapshot.id} ${newest.id}`];
  compared.set(host, known);
  if (known.get(key) !== pair && (await storage?.isSame?.(state.id, snapshot, newest)) !== true) return false;
  known.set(key, pair);
  return true;
}
