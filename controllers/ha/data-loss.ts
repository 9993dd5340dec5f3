/** Computes how much data a failover of a guest with local disks would lose, and whether that is allowed. Pure. */
import {
  currentRun,
  type DataSources,
  disksOf,
  findCondition,
  type Guest,
  type GuestMirror,
  type GuestVolume,
  type HAResource,
  hasConsent,
  isHalted,
  isOnSharedStorage,
  maxDataAgeOf,
  type NodeData,
  nodeOfDisk,
  pausesWithoutTarget,
  predatesRestore,
  type ReplicationJob,
  requiredVolumes,
  volumesOf,
} from "../../crds/index.ts";
import { rfc3339 } from "../../lib/kube/index.ts";
import { Memo } from "../../lib/memo.ts";
import { limitByJobs, oldestByPeer } from "./age-limits.ts";
import { limitByHiddenData } from "./hidden-data.ts";
import { includesSession, limitTo } from "./limit-to.ts";
import { dataLocator, type LocatedData } from "./located-data.ts";
import type { RunEnd } from "./run-ends.ts";
import type { GuestView } from "./step/index.ts";

export type Data = Pick<
  GuestView,
  "data" | "oldestData" | "wroteUntil" | "leftBehind" | "ranOn" | "syncTarget" | "isLimitedByPause" | "consentCause"
> & { readonly hidingVolume?: string };

/** The cluster-wide inputs for locating guests' disk data. */
export interface DataPlaces extends DataSources {
  readonly nodes: readonly string[];
  /** Until when the guest may have run on the node, in milliseconds since the epoch. */
  readonly ranUntil: (node: string, guest: string) => number;
  /** Until when the node's agent is known to have reached the API server, in milliseconds since the epoch. */
  readonly reportedUntil: (node: string) => number;
  /** How the guest's last run on the node ended. */
  readonly runEnd: (node: string, guest: string) => RunEnd;
}

/**
 * The state of the guest's disks on each node, and the age limit for the copy that a failover uses. Empty if the guest
 * needs no local disks.
 * @param jobs the guest's ReplicationJobs
 * @param mirror the GuestMirror with the guest's name
 */
export function dataOf(
  resource: HAResource,
  guest: Guest,
  jobs: readonly ReplicationJob[],
  sources: DataPlaces,
  mirror?: GuestMirror,
): Data {
  if ((guest.spec.volumes ?? []).length === 0) return {};
  const found = dataLocator(sources)(guest);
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
  if (hasConsent(resource, guest, sources.inventories)) return known;
  const node = ranOn ?? resource.status?.nodeName ?? nodeName ?? "";
  return { ...known, ...limitsOf({ resource, guest, jobs, mirror }, { found, node, wroteUntil }, sources) };
}

interface GuestObjects {
  readonly resource: HAResource;
  readonly guest: Guest;
  readonly jobs: readonly ReplicationJob[];
  readonly mirror: GuestMirror | undefined;
}

/** Which copies a failover may use without consent. `node` is where the guest last ran. */
function limitsOf(
  { resource, guest, jobs, mirror }: GuestObjects,
  { found, node, wroteUntil }: { found: LocatedData; node: string; wroteUntil: number | undefined },
  sources: DataPlaces,
): Data {
  const { metadata, spec } = resource;
  if (Object.values(found).some((copy) => copy.is === "Older" && copy.isDiverged))
    return { oldestData: Infinity, consentCause: "Diverged" };
  const leftBehind = volumesLeftBehind.get(guest, [sources.cluster], () =>
    volumeLeftBehind(guest, requiredVolumes(sources.cluster, guest)),
  );
  if (leftBehind !== undefined) return { leftBehind, oldestData: Infinity };
  const end = Math.min(sources.ranUntil(node, metadata.name), wroteUntil ?? Infinity);
  const maxAge = maxDataAgeOf(resource, jobs);
  const byAge = maxAge === undefined ? undefined : end - maxAge * 1000;
  // A job can be deleted or edited after its source has failed.
  if (guest.status?.pausesWithoutTarget || pausesWithoutTarget(guest, jobs, sources.cluster))
    return { ...limitByPause(guest, found, sources, byAge), isLimitedByPause: true };
  const byHidden = limitByHiddenData(guest, found, sources);
  const data = byHidden?.data ?? found;
  const cause = consentCauseOf(resource, guest, found[node], sources.runEnd(node, metadata.name), node);
  const limit =
    spec.failoverPolicy === "PreferAvailability"
      ? { data, oldestData: byAge ?? oldestByPeer(mirror, guest, jobs) }
      : cause === undefined
        ? limitByJobs(data, jobs, end, maxAge)
        : { data, oldestData: Infinity, consentCause: cause };
  const isHiddenStricter = byHidden !== undefined && byHidden.oldestData >= limit.oldestData;
  return { ...limit, ...(isHiddenStricter && byHidden), data: limit.data };
}

/**
 * Why HA may lose none of the guest's writes by itself. Undefined if the guest was running when its host vanished, or
 * runs there now, so that the result forecasts the loss of that host.
 * @param own the guest's data on `node`, where it last ran
 */
function consentCauseOf(
  { status }: HAResource,
  guest: Guest,
  own: NodeData | undefined,
  end: RunEnd,
  node: string,
): Data["consentCause"] {
  if (end === "Vanished") return undefined;
  // A guest that allocates no space keeps working on a full pool.
  const isUnharmed = own?.is === "StorageFailed" && own.isFull && findCondition(guest, "Ready")?.status !== "False";
  if (own?.is !== "Newest" && !(isUnharmed && end === "Running")) return "HostIsUp";
  const isRefused = status?.state === "Recovery" && status.nodeName === node;
  return end === "Running" && !isRefused ? undefined : "Stopped";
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

/** How long a lost node may still count as a corosync member after its agent's last report. */
const SILENT_MEMBER_MS = 30_000;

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
  if (ranUntil(node, guest.metadata.name) - reported > SILENT_MEMBER_MS || predatesRestore(cluster, rfc3339(reported)))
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
