/** Locates a guest's newest data, for placement, conditions, the plugin, removals and the agent's start check. Pure. */

import type { ChosenData, Cluster, DiskInventory, DiskReport, Guest, GuestVolume, ReplicationJob } from "../types.ts";
import { awaitsImport, isNewestOn, newVolumes, requiredVolumes, uidsOf, volumesOf } from "./guest-disks.ts";
import { syncInForce } from "./sync.ts";
import { isInFuture } from "./wrong-clock.ts";

export interface DataSources {
  readonly cluster: Pick<Cluster, "spec">;
  readonly inventories: readonly Pick<DiskInventory, "metadata" | "status">[];
  /** The guest's ReplicationJobs. Their status substitutes for a node that has no DiskInventory. */
  readonly jobs: readonly ReplicationJob[];
  readonly wallMs: number;
}

/** Data that the guest can start from. */
export interface UsableData {
  /** `Newest`: nothing that the guest wrote is missing. */
  readonly is: "Newest" | "Older";
  /** Higher is newer. Ranks are comparable only within one result of `dataByNode`. */
  readonly rank: number;
  /** The data includes all writes up to this time, in milliseconds since the epoch. `Infinity` for the newest. */
  readonly time: number;
  /** Identifies this data in a start command. */
  readonly chosen: ChosenData;
  /**
   * The Guest's status names this node's disks as the last used, but is from a backup: another node has a later run.
   */
  readonly isOutdated?: true;
}

/**
 * `NoCopy`: the volume has to be sent there first. `NoStorage`: the Cluster does not give the node the volume's
 * storage.
 */
interface NoData {
  readonly is: "NoCopy" | "NoStorage" | "StorageFailed";
  readonly volume: GuestVolume;
  /** The storage is full but intact, so a guest that allocates no new space keeps working. */
  readonly isFull?: true;
}

export type NodeData = UsableData | NoData;

/** The time of a copy that was stamped by a clock that was ahead. It can be used, but it is older than any limit. */
export const UNKNOWN_TIME = 1;

export const NEWEST: UsableData = { is: "Newest", rank: Infinity, time: Infinity, chosen: { newest: true } };
/** The rank distance between consecutive run numbers. It exceeds the number of snapshots in any run. */
const RUN_RANKS = 2 ** 32;

/** The number of the guest's present or last run. Undefined if an agent that does not count runs started it. */
export function currentRun({ status }: Guest): number | undefined {
  return status?.run?.startTime === status?.startTime ? status?.run?.number : undefined;
}

/** What the guest would start from on each of these nodes. */
export function dataByNode(guest: Guest, nodes: readonly string[], sources: DataSources): Map<string, NodeData> {
  const runs = sources.inventories.flatMap(({ status }) =>
    disksOf(guest, status?.disks ?? []).map(({ run = 0 }) => run),
  );
  const highest = Math.max(0, ...runs);
  // If the disks record a later run than the status does, the disks are authoritative.
  const unknownRun = highest > (guest.status?.run?.number ?? 0) ? highest : undefined;
  const required = new Set(requiredVolumes(sources.cluster, guest).map(({ name }) => name));
  const facts = { volumes: volumesOf(guest), fresh: newVolumes(guest), required, unknownRun };
  const found = new Map(nodes.map((node) => [node, dataOn(node, guest, sources, facts)]));
  // If any copy lacks a run number, rank all copies by timestamp instead.
  if ([...found.values()].some((data) => data.is === "Older" && data.chosen.run === undefined))
    for (const [node, data] of found) if (data.is === "Older") found.set(node, { ...data, rank: data.time });
  return found;
}

/** Whether a start may use these data: they are the chosen ones, or newer. */
export function isChosenData(data: NodeData | undefined, chosen: ChosenData): boolean {
  if (data?.is !== "Older") return data?.is === "Newest";
  if (chosen.newest === true) return false;
  if (chosen.run !== undefined && data.chosen.run !== undefined) return rankOf(data.chosen) >= rankOf(chosen);
  return Date.parse(data.chosen.dataTime ?? "") >= Date.parse(chosen.dataTime ?? "");
}

/** The node-independent inputs of `dataOn`, computed once per guest. */
interface GuestFacts {
  readonly volumes: readonly GuestVolume[];
  readonly fresh: ReadonlySet<string>;
  readonly required: ReadonlySet<string>;
  readonly unknownRun: number | undefined;
}

function dataOn(node: string, guest: Guest, sources: DataSources, facts: GuestFacts): NodeData {
  const { volumes, fresh, required, unknownRun } = facts;
  const report = sources.inventories.find(({ metadata }) => metadata.name === node)?.status;
  const held = report?.disks === undefined ? copiesOfJobs(node, guest, sources.jobs) : disksOf(guest, report.disks);
  const older: DiskReport[] = [];
  let isOutdated = false;
  // An imported guest stays on its node until it has adopted its disks: same-named disks elsewhere are old replicas.
  const isBarred = awaitsImport(guest) && node !== (guest.status?.nodeName ?? node);
  for (const volume of volumes) {
    const { name, storageName } = volume;
    const storage = sources.cluster.spec.storages?.find((each) => each.name === storageName);
    if (isBarred || storage === undefined || storage.nodeNames?.includes(node) === false)
      return { is: "NoStorage", volume };
    const state = report?.storages?.find((each) => each.name === storageName)?.state ?? "Available";
    if (state !== "Available") return { is: "StorageFailed", volume, ...(state === "Full" && { isFull: true }) };
    if (fresh.has(name) || !required.has(name)) continue;
    const disk = held.find((each) => each.volume === name && each.storageName === storageName);
    const isLast = isNewestOn(node, guest, name) && disk?.role !== "Missing";
    if (isLast && !isSuperseded(disk, unknownRun)) continue;
    isOutdated ||= isLast;
    // Volumes from different snapshots would combine into a state that never existed.
    if (disk === undefined || !isUsable(disk) || !isSameMoment(disk, older[0] ?? disk)) return { is: "NoCopy", volume };
    older.push(disk);
  }
  if (older[0] === undefined || (unknownRun === undefined && areInSync(older, guest))) return NEWEST;
  return { ...usable(older[0], unknownRun ?? currentRun(guest), sources.wallMs), ...(isOutdated && { isOutdated }) };
}

/** Whether a run that the status lacks wrote to another disk than this one. */
function isSuperseded(disk: DiskReport | undefined, unknownRun: number | undefined): boolean {
  if (disk?.run === undefined || unknownRun === undefined) return false;
  return disk.run < unknownRun || disk.role === "Copy";
}

/** Whether the disks are a synchronous copy. Both the Guest's sync record and the target's report must confirm it. */
function areInSync(disks: readonly DiskReport[], guest: Guest): boolean {
  const record = syncInForce(guest);
  return record?.state === "InSync" && disks.every(({ syncId }) => syncId !== undefined && syncId === record.id);
}

function usable(
  { run, sequence, final, dataTime }: DiskReport,
  lastRun: number | undefined,
  wallMs: number,
): UsableData {
  if (final === true && run !== undefined && run === lastRun) return NEWEST;
  const chosen = {
    ...(run !== undefined && { run }),
    ...(final === true ? { final } : sequence !== undefined && { sequence }),
    ...(dataTime !== undefined && { dataTime }),
  };
  const time = dataTime === undefined || isInFuture(dataTime, wallMs) ? UNKNOWN_TIME : Date.parse(dataTime);
  return { is: "Older", rank: rankOf(chosen), time, chosen };
}

/** Ranks data by run number, then by snapshot sequence. Higher is newer. */
export function rankOf({ run = 0, sequence = 0, final }: ChosenData): number {
  return run * RUN_RANKS + (final === true ? RUN_RANKS - 1 : sequence);
}

/** Whether a guest can start from the disk. A node's own disk needs a run number, or its age is unknown. */
function isUsable({ role, run }: DiskReport): boolean {
  return role === "Copy" || (role === "Own" && run !== undefined);
}

function isSameMoment(a: DiskReport, b: DiskReport): boolean {
  if (a.final === true || b.final === true) return a.final === b.final && a.run === b.run;
  // Promoted clones share a run and sequence, even if they derive from different snapshots.
  if (a.role === "Own" && b.role === "Own" && a.sequence !== undefined && rankOf(a) === rankOf(b)) return true;
  return a.run === b.run && a.snapshotName === b.snapshotName;
}

/** Caches each immutable disk list by vmid, because it is queried for every guest. */
const byVmid = new WeakMap<readonly DiskReport[], ReadonlyMap<number, DiskReport[]>>();

/** The guest's disks, without recovery points. Matches the UID too, because a vmid can be reused. */
export function disksOf(guest: Guest, disks: readonly DiskReport[]): DiskReport[] {
  const grouped = byVmid.get(disks) ?? Map.groupBy(disks, ({ vmid }) => vmid);
  byVmid.set(disks, grouped);
  const uids = uidsOf(guest);
  return (grouped.get(guest.status?.vmid ?? 0) ?? []).filter(
    ({ uid, role }) => role !== "Branch" && uids.includes(uid),
  );
}

/** Derives a node's copies from the jobs' `status.copies`. `lastSyncTime` would cover only their current targets. */
function copiesOfJobs(node: string, guest: Guest, jobs: readonly ReplicationJob[]): DiskReport[] {
  const newestFirst = jobs
    .flatMap(({ status }) => status?.copies ?? [])
    .filter(({ nodeName }) => nodeName === node)
    .sort((a, b) => Date.parse(b.creationTime) - Date.parse(a.creationTime));
  const [copy] = newestFirst;
  if (copy === undefined) return [];
  const { snapshotName, creationTime: dataTime, volumeNames } = copy;
  return volumesOf(guest)
    .filter(({ name, replicate }) => replicate && volumeNames?.includes(name) !== false)
    .map(({ name: volume, storageName }) => ({ vmid: 0, volume, storageName, role: "Copy", snapshotName, dataTime }));
}
