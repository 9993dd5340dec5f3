/** Computes how much data a failover of a guest with local disks would lose, and whether that is allowed. Pure. */
import {
  currentRun,
  DATA_LOSS_ANNOTATION,
  type DataSources,
  disksOf,
  findCondition,
  type Guest,
  type GuestMirror,
  type GuestVolume,
  type HAResource,
  isActiveJob,
  isGuestOf,
  isHalted,
  isOnSharedStorage,
  nodeOfDisk,
  pausesWithoutTarget,
  predatesRestore,
  type ReplicationJob,
  requiredVolumes,
  UNKNOWN_TIME,
  volumesOf,
} from "../../crds/index.ts";
import { rfc3339 } from "../../lib/kube/index.ts";
import { Memo, onceForEach } from "../../lib/memo.ts";
import { longestPause, parseSchedule } from "../../lib/schedule/index.ts";
import type { Finding } from "../conditions.ts";
import { limitByHiddenData } from "./hidden-data.ts";
import { includesSession, limitTo } from "./limit-to.ts";
import { dataLocator, type LocatedData } from "./located-data.ts";
import { type GuestRecord, type GuestView, refusesCopy } from "./step/index.ts";

export const FRESH = "Fresh";

type Data = Pick<
  GuestView,
  "data" | "oldestData" | "wroteUntil" | "leftBehind" | "ranOn" | "syncTarget" | "isLimitedByPause"
> & { readonly hidingVolume?: string };

/** The cluster-wide inputs for locating guests' disk data. */
export interface DataPlaces extends Omit<DataSources, "jobs"> {
  readonly nodes: readonly string[];
  /** Until when the guest may have run on the node, in milliseconds since the epoch. */
  readonly ranUntil: (node: string, guest: string) => number;
  /** Until when the node's agent is known to have reached the API server, in milliseconds since the epoch. */
  readonly reportedUntil: (node: string) => number;
}

/**
 * The state of the guest's disks on each node, and the age limit for the copy that a failover uses. Empty if the guest
 * needs no local disks.
 * @param jobs the guest's ReplicationJobs
 * @param mirror the GuestMirror with the guest's name
 */
export function dataOf(
  { metadata, spec, status }: HAResource,
  guest: Guest,
  jobs: readonly ReplicationJob[],
  sources: DataPlaces,
  mirror?: GuestMirror,
): Data {
  if ((guest.spec.volumes ?? []).length === 0) return {};
  const found = dataLocator(sources)(guest, jobs);
  const isShared = (volume: GuestVolume) => isOnSharedStorage(sources.cluster, volume);
  if (volumesOf(guest).every(isShared) && Object.values(found).every(({ is }) => is === "Newest")) return {};
  const wroteUntil = haltedAt(guest, sources);
  const { nodeName, synchronous } = guest.status ?? {};
  const ranOn = nodeOfLastRun(guest, found, sources);
  const known = {
    data: found,
    ...(wroteUntil !== undefined && { wroteUntil }),
    ...(ranOn !== undefined && ranOn !== nodeName && { ranOn }),
    ...(synchronous?.targetNodeName !== undefined && { syncTarget: synchronous.targetNodeName }),
  };
  const { maxDataAgeSeconds } = spec;
  const accepted = metadata.annotations?.[DATA_LOSS_ANNOTATION];
  if (accepted !== undefined && accepted === status?.command?.uid) return known;
  const leftBehind = volumesLeftBehind.get(guest, [sources.cluster], () =>
    volumeLeftBehind(guest, requiredVolumes(sources.cluster, guest)),
  );
  if (leftBehind !== undefined) return { ...known, leftBehind, oldestData: Infinity };
  const node = ranOn ?? status?.nodeName ?? nodeName ?? "";
  const byAge =
    maxDataAgeSeconds === undefined
      ? undefined
      : Math.min(sources.ranUntil(node, metadata.name), wroteUntil ?? Infinity) - maxDataAgeSeconds * 1000;
  // A job can be deleted or edited after its source has failed. Sources of 0.2.0 do not write the status field.
  if (guest.status?.pausesWithoutTarget || pausesWithoutTarget(guest, jobs, sources.cluster))
    return { ...known, ...limitByPause(guest, found, sources, byAge), isLimitedByPause: true };
  const limit = byAge === undefined ? limitByPeer(mirror, guest, jobs) : { oldestData: byAge };
  const byHidden = limitByHiddenData(guest, found, { ...sources, jobs });
  if (byHidden === undefined) return { ...known, ...limit };
  return { ...known, data: byHidden.data, ...(byHidden.oldestData > (limit.oldestData ?? 0) ? byHidden : limit) };
}

/** After an etcd restore, a host can report the disks of an erased run, and be lost before it publishes its ledger. */
function nodeOfLastRun(guest: Guest, data: LocatedData, { inventories }: DataPlaces): string | undefined {
  const { lastNodeName } = guest.status ?? {};
  const onLast = data[lastNodeName ?? ""];
  if (onLast?.is !== "Older" || !onLast.isOutdated) return lastNodeName;
  const later = inventories.find(
    ({ metadata, status }) =>
      data[metadata.name]?.is === "Newest" && disksOf(guest, status?.disks ?? []).some(({ role }) => role === "Own"),
  );
  return later?.metadata.name ?? lastNodeName;
}

const volumesLeftBehind = new Memo<Data["leftBehind"]>();

/**
 * With `onTargetFailure: Pause`, older data need consent. The target's data are exempt if they include the last session,
 * and the guest has not written since: they count as older only because the target cannot confirm them.
 */
function limitByPause(guest: Guest, data: LocatedData, { cluster }: DataPlaces, byAge = 0): Data {
  const { state, id, pausedAfterId, run, targetNodeName = "" } = guest.status?.synchronous ?? {};
  const [last = "", target] = [state === "InSync" ? id : pausedAfterId, data[targetNodeName]];
  if (run !== currentRun(guest) || target?.is !== "Older" || !includesSession(target, last))
    return { oldestData: Infinity };
  // An etcd restore can bring the record back after the guest has written alone. The age limit covers an undetected one.
  if (predatesRestore(cluster, target.chosen.dataTime) || (state === "InSync" && target.time < byAge))
    return { oldestData: Infinity };
  return limitTo(data, (copy) => includesSession(copy, last) && copy.time >= target.time);
}

/**
 * Finds a required volume whose disk is not on the node where the guest last ran. This happens if a volume is removed
 * from the spec, and added again after the guest has moved. Starting on the old node would roll the other volumes back.
 */
function volumeLeftBehind(guest: Guest, required: readonly GuestVolume[]): Data["leftBehind"] {
  for (const { name } of required) {
    const node = nodeOfDisk(guest, name);
    if (node !== undefined && node !== guest.status?.lastNodeName) return { volume: name, node };
  }
  return undefined;
}

/**
 * How much older than the peer site's copy a local copy may be, for a mirrored guest to fail over to it. Two
 * replication intervals are added to this limit.
 */
const BEHIND_PEER_SECONDS = 300;

/** Limits the data age for a mirrored guest: a failover to a much older copy would roll the peer's copy back too. */
function limitByPeer(mirror: GuestMirror | undefined, guest: Guest, jobs: readonly ReplicationJob[]): Data {
  const { phase, epoch, sent } = mirror?.status ?? {};
  if (!mirror || !sent || phase !== "Active" || sent.epoch !== epoch || !isGuestOf(mirror, guest)) return {};
  const period = Math.max(0, ...jobs.filter(isActiveJob).map(({ spec }) => spec.intervalSeconds ?? periodOf(spec)));
  return { oldestData: Date.parse(sent.dataTime) - (BEHIND_PEER_SECONDS + 2 * period) * 1000 };
}

/** Caches the longest gap in each ReplicationJob's schedule, in seconds, to avoid parsing it at each evaluation. */
const periods = new WeakMap<ReplicationJob["spec"], number>();

/** The longest gap between a ReplicationJob's scheduled runs, in seconds. 0 if the schedule is invalid. */
function periodOf(spec: ReplicationJob["spec"]): number {
  try {
    if (!periods.has(spec)) periods.set(spec, longestPause(parseSchedule(spec.schedule)));
  } catch {
    periods.set(spec, 0);
  }
  return periods.get(spec) ?? 0;
}

/** The target nodes of the active ReplicationJobs, whose copies are therefore kept up to date. */
export function updatedNodes(jobs: readonly ReplicationJob[]): string[] {
  return jobs.filter(isActiveJob).map(({ spec, status }) => status?.targetNodeName ?? spec.targetNodeName);
}

/** How long a lost node may still count as a corosync member after its agent's last report. */
const UNREPORTED_MS = 30_000;

/**
 * The time at which a storage failure stopped all of the guest's writes, and so the end of a failover's data loss.
 * Undefined if the guest may still write: to a healthy storage, or to a file that stayed open after an unmount.
 */
function haltedAt(guest: Guest, { cluster, inventories, ranUntil, reportedUntil }: DataPlaces): number | undefined {
  const node = guest.status?.lastNodeName ?? "";
  const { storages = [] } = inventories.find(({ metadata }) => metadata.name === node)?.status ?? {};
  if (storages.every(({ failureTime }) => failureTime === undefined)) return undefined;
  const used = volumesOf(guest).map(({ storageName }) => storages.find(({ name }) => name === storageName));
  if (used.every((storage) => storage?.failureTime === undefined)) return undefined;
  // The storage may have been repaired while its agent was silent, or after the backup of etcd.
  const reported = reportedUntil(node);
  if (ranUntil(node, guest.metadata.name) - reported > UNREPORTED_MS || predatesRestore(cluster, rfc3339(reported)))
    return undefined;
  const ready = findCondition(guest, "Ready");
  const since = Date.parse(ready?.lastTransitionTime ?? "");
  // A guest that was halted by a storage failure stopped writing when its condition Ready last changed. During an etcd
  // restore, its former node may have reported it as stopped while it ran on another.
  const isDated =
    since >= Date.parse(guest.status?.startTime ?? "") && !predatesRestore(cluster, ready?.lastTransitionTime);
  if (isHalted(guest.status?.state, ready?.reason) && isDated) return since;
  const suspended = used.map((storage) => Date.parse((storage?.state === "Suspended" && storage.failureTime) || ""));
  return Math.max(...suspended) || undefined;
}

const copiesIn = onceForEach((data: LocatedData) =>
  Object.entries(data).flatMap(([node, found]) => ("rank" in found ? [[node, found.time, found.rank] as const] : [])),
);

/**
 * Computes the condition Fresh: whether another node could recover the guest from a recent enough copy.
 * @param isOnline whether a node can accept the guest
 * @param updated the nodes whose copies an active job updates
 * @param maySend whether a node can forward its copy to one that accepts the guest
 * @returns undefined for a guest without local disks
 */
export function freshness(
  { metadata: { name, namespace }, spec }: HAResource,
  { state, node: bound, forwarding }: GuestRecord,
  limits: Data,
  isOnline: (node: string) => boolean,
  updated: readonly string[],
  maySend = isOnline,
): Finding | undefined {
  const { data, oldestData = 0, leftBehind, isLimitedByPause, ranOn = bound } = limits;
  if (data === undefined) return undefined;
  const isLost = state === "Recovery";
  const node = forwarding || isLost ? ranOn : bound;
  const isOther = (other: string) => other !== node && isOnline(other);
  const receives = (other: string) =>
    !refusesCopy(other, ranOn, data[other]) && isOther(other) && hasStorages(data[other]);
  const forwards = (other: string, time: number) =>
    other !== node && maySend(other) && (!isLimitedByPause || time === Infinity) && Object.keys(data).some(receives);
  const copies = copiesIn(data)
    .filter(([other, time]) => isOther(other) || forwards(other, time))
    .sort(([, aTime, a], [, bTime, b]) => Number(bTime >= oldestData) - Number(aTime >= oldestData) || b - a);
  if (leftBehind !== undefined && !Object.values(data).some(({ is }) => is === "Newest")) {
    const { volume, node: holder } = leftBehind;
    const message = `volume "${volume}" was added again, but its disk is on ${holder}, and the guest has run on ${node} since. Remove it from the spec, move the guest to ${holder}, and add it there`;
    return finding("False", isLost ? "ConsentNeeded" : "NoCopy", message);
  }
  const [newest] = copies;
  const explain = `kubectl quorate why ${name} -n ${namespace}`;
  if (newest === undefined) {
    const waits = isLost ? `it waits for ${node}` : `if ${node} is lost, it waits until ${node} is back`;
    const why =
      unreplicatedVolume(data, isOther) ||
      (limits.hidingVolume
        ? `. Its newest copy lacks volume "${limits.hidingVolume}"; to use it, undo the last change of that volume`
        : "");
    const copy = unusableCopies(data, node, explain);
    const message = `no other node that may take it now has a copy of its data: ${waits}${why}${copy}`;
    return finding("False", "NoCopy", message);
  }
  const [where, time] = newest;
  const usable = copies.filter(([, each]) => each >= oldestData);
  const current = usable.filter(([other, each]) => isLost || each === Infinity || updated.includes(other));
  const names = (subset: typeof copies) =>
    subset
      .map(([other]) => other)
      .sort()
      .join(", ");
  if (current.length > 0)
    return finding("True", "Copied", `${names(current)} ${current.length === 1 ? "has" : "have"} a current copy`);
  if (usable.length > 0) {
    const targets = updated.filter((other) => other !== node);
    const message = `no job updates the copy on ${names(usable)}, so a failover loses more the later it comes; ${remedyForJobs(targets, explain)}`;
    return finding("False", "NotReplicated", message);
  }
  const age =
    time === UNKNOWN_TIME
      ? "was stamped by a clock that was ahead, so it may be"
      : `dates from ${rfc3339(time)}, which is`;
  const limit = exceededLimit(spec, limits);
  const old = `the newest copy, on ${where}, ${age} ${limit}`;
  const consent = `kubectl quorate consent ${name} -n ${namespace}`;
  return isLost
    ? finding(
        "False",
        "ConsentNeeded",
        `${node} is lost or lacks its data, and ${old}. It waits for ${node}, or for your consent to lose what it wrote since: ${consent}`,
      )
    : finding("False", "TooOld", `${old}: if ${node} is lost, it waits for ${node}, or for your consent`);
}

function finding(status: Finding["status"], reason: string, message: string): Finding {
  return { type: FRESH, status, reason, message };
}

function remedyForJobs(targets: readonly string[], explain: string): string {
  if (targets.length === 0) return "create or resume a ReplicationJob";
  return `the copy on ${targets.toSorted().join(", ")} is missing or cannot be used: see ${explain}`;
}

function exceededLimit(spec: HAResource["spec"], { oldestData, isLimitedByPause, hidingVolume }: Data): string {
  if (hidingVolume)
    return `outdated, because the newer data lack volume "${hidingVolume}"; to use them, undo the last change of that volume`;
  if (isLimitedByPause) return "older than onTargetFailure: Pause allows";
  if (spec.maxDataAgeSeconds !== undefined || oldestData === Infinity)
    return "older than spec.maxDataAgeSeconds allows";
  return "much older than the copy at the second site (unless a clock was set back), where it can be promoted";
}

function hasStorages(found: LocatedData[string] | undefined): boolean {
  return found !== undefined && found.is !== "NoStorage" && found.is !== "StorageFailed";
}

/** A sentence to append to a message: which volume prevents a failover, because it is not replicated. */
function unreplicatedVolume(data: LocatedData, mayTake: (node: string) => boolean): string {
  const [volume] = Object.entries(data).flatMap(([node, found]) =>
    found.is === "NoCopy" && !found.volume.replicate && mayTake(node) ? found.volume : [],
  );
  if (volume === undefined) return "";
  return `. Volume "${volume.name}" has replicate: false; if it may begin empty, give it ifMissing: CreateEmpty`;
}

/** A sentence to append to a message: which other nodes have a copy of the guest, but cannot start it at present. */
function unusableCopies(data: NonNullable<Data["data"]>, node: string, command: string): string {
  const nodes = copiesIn(data).flatMap(([other]) => (other === node ? [] : other));
  if (nodes.length === 0) return "";
  return `. There is a copy on ${nodes.sort().join(", ")}, where it cannot start now; for the cause, see ${command}`;
}
