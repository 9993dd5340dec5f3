/** Computes an HAResource's condition Fresh, which says what a failover would do, or why it waits. Pure. */
import { type HAResource, UNKNOWN_TIME } from "../../crds/index.ts";
import { rfc3339 } from "../../lib/kube/index.ts";
import { onceForEach } from "../../lib/memo.ts";
import type { Finding } from "../conditions.ts";
import type { Data } from "./data-loss.ts";
import type { LocatedData } from "./located-data.ts";
import { type GuestRecord, refusesCopy } from "./step/index.ts";

export const FRESH = "Fresh";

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
  resource: HAResource,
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
  if (limits.consentCause === "Diverged") return divergence(resource, data, isLost);
  const [newest] = copies;
  const subject = { resource, limits, node, isLost };
  if (newest === undefined) return withoutCopy(subject, data, isOther);
  const usable = copies.filter(([, each]) => each >= oldestData);
  const current = usable.filter(([other, each]) => isLost || each === Infinity || updated.includes(other));
  const names = (subset: typeof copies) =>
    subset
      .map(([other]) => other)
      .sort()
      .join(", ");
  if (current.length > 0)
    return finding("True", "Copied", `${names(current)} ${current.length === 1 ? "has" : "have"} a current copy`);
  const outdated = names(usable);
  if (outdated !== "") {
    const message = `no job updates the copy on ${outdated}, so a failover loses more the later it comes; ${remedyForJobs(subject, updated)}`;
    return finding("False", "NotReplicated", message);
  }
  const isUpdated = copies.some(([other]) => updated.includes(other));
  return withOldCopy(subject, newest, isUpdated, updated);
}

interface Subject {
  readonly resource: HAResource;
  readonly limits: Data;
  /** The node whose loss the condition is about. */
  readonly node: string;
  readonly isLost: boolean;
}

function withoutCopy(
  { resource, limits, node, isLost }: Subject,
  data: LocatedData,
  isOther: (node: string) => boolean,
): Finding {
  const waits = isLost ? `it waits for ${node}` : `if ${node} is lost, it waits until ${node} is back`;
  const why =
    unreplicatedVolume(data, isOther) ||
    (limits.hidingVolume
      ? `. Its newest copy lacks volume "${limits.hidingVolume}"; to use it, undo the last change of that volume`
      : "");
  const copy = unusableCopies(data, node, whyCommand(resource));
  const message = `no other node that may take it now has a copy of its data: ${waits}${why}${copy}`;
  return finding("False", "NoCopy", message);
}

/** The condition if even the newest copy exceeds the limit. */
function withOldCopy(
  subject: Subject,
  [where, time]: readonly [node: string, time: number, rank: number],
  isUpdated: boolean,
  updated: readonly string[],
): Finding {
  const { resource, limits, node, isLost } = subject;
  const { name, namespace } = resource.metadata;
  const old = `the newest copy, on ${where}, ${describeAge(time)} ${exceededLimit(resource.spec, limits, node, isUpdated)}`;
  const consent = `for your consent to lose what it wrote since: kubectl quorate consent ${name} -n ${namespace}`;
  if (isLost || (limits.consentCause === "HostIsUp" && limits.data?.[node]?.is === "StorageFailed"))
    return finding(
      "False",
      "ConsentNeeded",
      `${old}. It waits for ${node} and its disks, with which it loses nothing, or ${consent}`,
    );
  const waits = `${old}: if ${node} is lost, it waits for ${node}, or for your consent`;
  if (isUpdated || limits.isLimitedByPause || limits.hidingVolume) return finding("False", "TooOld", waits);
  return finding("False", "NotReplicated", `${waits}; ${remedyForJobs(subject, updated)}`);
}

function divergence({ metadata: { name, namespace } }: HAResource, data: LocatedData, isLost: boolean): Finding {
  const heads = copiesIn(data).toSorted(([, , a], [, , b]) => b - a);
  const listed = heads.map(([node, time]) => `${node} (data of ${rfc3339(time)})`).join(", ");
  const message = `its disks have diverged: ${listed}. Until a replication run sets the other data aside, or you remove them, each start waits for your consent to use the first of these that is available: kubectl quorate consent ${name} -n ${namespace}`;
  return finding("False", isLost ? "ConsentNeeded" : "TooOld", message);
}

function describeAge(time: number): string {
  return time === UNKNOWN_TIME
    ? "was stamped by a clock that was ahead, so it may be"
    : `dates from ${rfc3339(time)}, which is`;
}

function finding(status: Finding["status"], reason: string, message: string): Finding {
  return { type: FRESH, status, reason, message };
}

function whyCommand({ metadata: { name, namespace } }: HAResource): string {
  return `kubectl quorate why ${name} -n ${namespace}`;
}

function remedyForJobs({ resource, node }: Subject, updated: readonly string[]): string {
  const targets = updated.filter((other) => other !== node);
  if (targets.length === 0) return "create or resume a ReplicationJob";
  return `the copy on ${targets.toSorted().join(", ")} is missing or cannot be used: see ${whyCommand(resource)}`;
}

/** @param isUpdated whether an active job updates any of the copies */
function exceededLimit(spec: HAResource["spec"], limits: Data, node: string, isUpdated: boolean): string {
  const { isLimitedByPause, hidingVolume, consentCause } = limits;
  if (hidingVolume)
    return `outdated, because the newer data lack volume "${hidingVolume}"; to use them, undo the last change of that volume`;
  if (isLimitedByPause) return "older than onTargetFailure: Pause allows";
  if (consentCause === "HostIsUp") return `older than the unavailable disks on ${node}`;
  if (consentCause === "Stopped") return `older than the disks on ${node}, where the guest has stopped or may have`;
  const isDisposable = spec.failoverPolicy === "PreferAvailability";
  if (!isUpdated && !isDisposable) return "not updated by an active ReplicationJob";
  if (spec.maxDataAgeSeconds !== undefined) return "older than spec.maxDataAgeSeconds allows";
  if (!isDisposable) return "older than its ReplicationJob allows (maxDataAgeSeconds, or two periods and five minutes)";
  return "older than its ReplicationJob allows, or much older than the copy at the second site (unless a clock was set back), where it can be promoted";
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
