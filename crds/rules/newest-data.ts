/** Locates a guest's newest data, for placement, conditions, the plugin, removals and the agent's start check. Pure. */

import type {
  ChosenData,
  Cluster,
  DiskInventory,
  DiskReport,
  Guest,
  GuestFork,
  GuestVolume,
  ReplicationJob,
} from "../types.ts";
import { rankOf } from "./ancestry.ts";
import { awaitsImport, isNewestOn, newVolumes, requiredVolumes, uidsOf, volumesOf } from "./guest-disks.ts";
import { MAX_RUN, predatesRestore } from "./ledger.ts";
import { isSealed, precedesSealed, syncInForce } from "./sync.ts";
import { isInFuture } from "./wrong-clock.ts";

export interface DataSources {
  readonly cluster: Pick<Cluster, "spec" | "status">;
  readonly inventories: readonly Pick<DiskInventory, "metadata" | "status">[];
  readonly wallMs: number;
}

/** A node's disks or copies of a guest, from which the guest can start. */
export interface UsableData extends Pick<DiskReport, "sessionId" | "includedSessionIds"> {
  /** `Newest` if the node's disks have all of the guest's writes; `Older` if a start there may lose some. */
  readonly is: "Newest" | "Older";
  /** Orders the nodes' copies of a guest: higher is newer. Comparable only within one result of `dataByNode`. */
  readonly rank: number;
  /** The node's disks have all of the guest's writes up to this Unix time in ms. `Infinity` if none is missing. */
  readonly time: number;
  /** The version of the node's disks. The CRM puts it in its start command, and the agent refuses older disks. */
  readonly chosen: ChosenData;
  /**
   * Another node has newer disks, although the Guest's status shows that it last ran here, as after an etcd restore.
   */
  readonly isOutdated?: true;
}

/** Why a guest cannot start on a node: the node has no usable copy of `volume`, or its storage is absent or failed. */
interface NoData {
  readonly is: "NoCopy" | "NoStorage" | "StorageFailed";
  readonly volume: GuestVolume;
  /** The storage is full but intact, so a guest that allocates no new space keeps working. */
  readonly isFull?: true;
  /** The node has examined its copy, and reports that no guest can start from it. */
  readonly isIncomplete?: true;
}

export type NodeData = UsableData | NoData;

/** The time (in 1970) assumed for a copy with a missing or future timestamp, so that it exceeds any age limit. */
export const UNKNOWN_TIME = 1;

export const NEWEST: UsableData = { is: "Newest", rank: Infinity, time: Infinity, chosen: { newest: true } };

/** The guest's current or last run number. Undefined if a release that assigned none started it. */
export function currentRun({ status }: Guest): number | undefined {
  return status?.run?.startTime === status?.startTime ? status?.run?.number : undefined;
}

/** For each node: how recent its disks or copies of the guest are, or why the guest cannot start from them. */
export function dataByNode(guest: Guest, nodes: readonly string[], sources: DataSources): Map<string, NodeData> {
  const runs = sources.inventories.flatMap(({ status }) =>
    disksOf(guest, status?.disks ?? []).map(({ run = 0 }) => run),
  );
  const highest = Math.max(0, ...runs);
  // Detect a guest run that a disk's stamp records, but the Guest's status does not, as after an etcd restore.
  const unknownRun = highest > (guest.status?.run?.number ?? 0) ? highest : undefined;
  const required = new Set(requiredVolumes(sources.cluster, guest).map(({ name }) => name));
  const facts = { volumes: volumesOf(guest), fresh: newVolumes(guest), required, unknownRun };
  const found = new Map(nodes.map((node) => [node, dataOn(node, guest, sources, facts)]));
  // If any copy lacks a run number, rank all copies by timestamp instead.
  if ([...found.values()].some((data) => data.is === "Older" && data.chosen.run === undefined))
    for (const [node, data] of found) if (data.is === "Older") found.set(node, { ...data, rank: data.time });
  for (const [node, data] of found) {
    if (data.is !== "Older" || !isSealed(data)) continue;
    const { state, id } = syncInForce(guest) ?? {};
    const isLast =
      state === "InSync" && id === data.sessionId && !predatesRestore(sources.cluster, data.chosen.dataTime);
    found.set(node, aboveItsSnapshots(data, [...found.values()], isLast));
  }
  const { fork } = guest.status ?? {};
  for (const [node, data] of fork ? found : [])
    if (data.is === "Older") found.set(node, { ...data, rank: rankAfterFork(fork, data.chosen, data.rank) });
  return found;
}

/** Whether the job's synchronous copy may be the only one with the guest's last writes, so that the job must stay. */
export function mayNeedSyncCopy(
  guest: Guest | undefined,
  job: ReplicationJob,
  isOnline: (node: string) => boolean,
  sources: DataSources,
): boolean {
  const node = guest?.status?.lastNodeName;
  if (job.spec.mode !== "Synchronous" || !guest || !node) return false;
  return !isOnline(node) || dataByNode(guest, [node], sources).get(node)?.is !== "Newest";
}

/** Ranks a disk among others of its guest as `dataByNode` does, for a Guest that has no status. Higher is newer. */
export function rankAmong(disk: Partial<DiskReport>, others: readonly Partial<DiskReport>[]): number {
  const asData = (each: Partial<DiskReport>) => usable(each, undefined, Infinity);
  return isSealed(disk) && !disk.final ? aboveItsSnapshots(asData(disk), others.map(asData), false).rank : rankOf(disk);
}

/** Ranks a synchronous copy above all snapshots from within its session, and below all later ones. */
function aboveItsSnapshots(sealed: UsableData, all: readonly NodeData[], isLast: boolean): UsableData {
  const snapshots = all.flatMap((data) =>
    data.is === "Older" && precedesSealed({ ...data, ...data.chosen }, { ...sealed, ...sealed.chosen }, isLast)
      ? data
      : [],
  );
  // The copy's sequence is one above that of its node's last snapshot, and may equal that of a later snapshot.
  const rank = Math.max(sealed.rank - (sealed.chosen.final ? 0 : 1), ...snapshots.map(({ rank }) => rank)) + 0.5;
  return { ...sealed, rank, time: Math.max(sealed.time, ...snapshots.map(({ time }) => time)) };
}

/** Whether a node's disks are at least as new as those that the CRM's start command requires (`chosen`). */
export function isChosenData(data: NodeData | undefined, chosen: ChosenData): boolean {
  if (data?.is !== "Older") return data?.is === "Newest";
  if (chosen.newest === true) return false;
  if (chosen.run !== undefined && data.chosen.run !== undefined) return rankOf(data.chosen) >= rankOf(chosen);
  return Date.parse(data.chosen.dataTime ?? "") >= Date.parse(chosen.dataTime ?? "");
}

/** The inputs of `dataOn` that are the same for all nodes, computed once per guest. */
interface GuestFacts {
  readonly volumes: readonly GuestVolume[];
  readonly fresh: ReadonlySet<string>;
  readonly required: ReadonlySet<string>;
  readonly unknownRun: number | undefined;
}

function dataOn(node: string, guest: Guest, sources: DataSources, facts: GuestFacts): NodeData {
  const { volumes, fresh, required, unknownRun } = facts;
  const report = sources.inventories.find(({ metadata }) => metadata.name === node)?.status;
  const held = disksOf(guest, report?.disks ?? []);
  const older: DiskReport[] = [];
  let isOutdated = false;
  // A guest that is being imported from another hypervisor may start only on the node in `status.nodeName`. Its disks
  // on other nodes, if any, are stale replicas made by that hypervisor. During placement, the name is empty.
  const isBarred = awaitsImport(guest) && node !== (guest.status?.nodeName || node);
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
    if (disk?.role === "Incomplete") return { is: "NoCopy", volume, isIncomplete: true };
    // All volumes must be from the same moment, or the guest would start from inconsistent disks.
    if (disk === undefined || !isUsable(disk) || !isSameMoment(disk, older[0] ?? disk)) return { is: "NoCopy", volume };
    older.push(disk);
  }
  if (older[0] === undefined || (unknownRun === undefined && areInSync(older, guest))) return NEWEST;
  const [first] = older;
  const { final: _, ...begun } = first;
  const disk = isErasedRun(first, guest, sources) ? begun : first;
  return { ...usable(disk, unknownRun ?? currentRun(guest), sources.wallMs), ...(isOutdated && { isOutdated }) };
}

/**
 * Whether the guest has run both on this disk and on its last node's, under one number. An etcd restore has then erased
 * the run on this disk, which has none of the other's writes.
 */
function isErasedRun(disk: DiskReport, guest: Guest, { inventories }: DataSources): boolean {
  // The disk of a guest that was moved while it was stopped has a sequence until the guest starts.
  const hasRun = ({ role, sequence }: DiskReport) => role === "Own" && sequence === undefined;
  if (!hasRun(disk)) return false;
  const { disks = [] } = inventories.find(({ metadata }) => metadata.name === guest.status?.lastNodeName)?.status ?? {};
  return disksOf(guest, disks).some(
    (other) =>
      other !== disk &&
      other.volume === disk.volume &&
      other.storageName === disk.storageName &&
      hasRun(other) &&
      other.run === disk.run,
  );
}

/** Whether another node has newer writes than this disk, from a guest run that the Guest's status does not show. */
function isSuperseded(disk: DiskReport | undefined, unknownRun: number | undefined): boolean {
  if (disk?.run === undefined || unknownRun === undefined) return false;
  return disk.run < unknownRun || disk.role === "Copy";
}

/** Whether the disks are an in-sync synchronous copy, according to both `Guest.status.synchronous` and their node. */
function areInSync(disks: readonly DiskReport[], guest: Guest): boolean {
  const record = syncInForce(guest);
  return record?.state === "InSync" && disks.every(({ syncId }) => syncId !== undefined && syncId === record.id);
}

function usable(
  { run, sequence, final, dataTime, sessionId, includedSessionIds }: Partial<DiskReport>,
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
  const sessions = { ...(sessionId && { sessionId }), ...(includedSessionIds && { includedSessionIds }) };
  return { is: "Older", rank: rankOf(chosen), time, chosen, ...sessions };
}

/**
 * Ranks the data from before a renumbered run below all others, and keeps their order. They may belong to an abandoned
 * history with higher numbers than that run's copies have.
 */
export function rankAfterFork(fork: GuestFork | undefined, data: ChosenData, rank = rankOf(data)): number {
  const isBefore = fork && (data.run ?? 0) < fork.run && Date.parse(data.dataTime ?? "") < Date.parse(fork.historyTime);
  return isBefore ? rank / (MAX_RUN + 1) : rank;
}

/** Whether a guest can start from the disk. A disk that it once ran on (`Own`) needs a run number to show its age. */
function isUsable({ role, run }: DiskReport): boolean {
  return role === "Copy" || (role === "Own" && run !== undefined);
}

function isSameMoment(a: DiskReport, b: DiskReport): boolean {
  if (a.final === true || b.final === true) return a.final === b.final && a.run === b.run;
  // After a failover to a synchronous copy, the disks are newer than their snapshots. So two such disks are from the
  // same moment if their stamps are equal, whatever their snapshots' names.
  if (a.role === "Own" && b.role === "Own" && a.sequence !== undefined && rankOf(a) === rankOf(b)) return true;
  return a.run === b.run && a.snapshotName === b.snapshotName && isSealed(a) === isSealed(b);
}

/** Caches each node's list of disks grouped by vmid, so that it is not scanned once per guest. */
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

/**
 * How many run numbers to skip if a user continues without a host, so that the chosen disks outrank any that it has.
 * That host may have skipped too, so the step grows faster than a guest starts, and whoever skips later gets higher
 * numbers. The limit of three days keeps a long outage or a wrong clock from exhausting them.
 * @param absentMs the time since that host was last a member; negative if unknown
 */
export function unseenRuns(absentMs = -1): number {
  const longestMs = 3 * 86_400_000;
  return 1000 + Math.ceil((absentMs < 0 ? longestMs : Math.min(absentMs, longestMs)) / 10_000);
}
