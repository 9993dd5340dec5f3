/** The predicates with which the table in exemptions.ts recognizes the cause of a violated invariant. */

import { PEERS_WITHIN_MS } from "../agent/ha/shutdown/index.ts";
import {
  ADOPT_ANNOTATION,
  BACKUPS,
  CLUSTER_NODES,
  CLUSTERS,
  findCondition,
  GUESTS,
  HA_RESOURCES,
  HOST_OFF_ANNOTATION,
  hasEnded,
  nodeLeaseName,
  parseShutdownRequest,
  REPLICATION_JOBS,
  RESTORES,
} from "../crds/index.ts";
import { LEASES, leaseHolder } from "../lib/kube/index.ts";
import { NAMESPACE } from "./cluster-objects.ts";
import type { Health } from "./disks/health.ts";
import { hasFailedReset } from "./failed-reset.ts";
import { START_MS } from "./host/guest-units.ts";
import { interruptedRestore } from "./protection/operations.ts";
import type { SimEvent } from "./recorder.ts";
import type { Op } from "./scenario.ts";
import type { Stage } from "./stage.ts";

/** The details of a violated invariant. They become the fields of its event. */
export type Details = Readonly<Record<string, unknown>>;

export interface Case {
  readonly subject: string;
  readonly details: Details;
  readonly world: Stage;
  readonly health: Health;
  /** The scenario operations injected so far, excluding faults whose trigger has not fired yet. */
  readonly ops: readonly Op[];
  /** The part of `ops` since the subject's last start. */
  readonly opsSinceStart: readonly Op[];
}

/** How long a host must be healthy before the controllers are expected to know its state and its disks. */
export const KNOWN_MS = 15_000;
/** How long a guest waits for an earlier one in the start order, or for its synchronous target. */
export const GRACE_MS = 120_000;
/** The time limit of a final sync. */
export const FINAL_SYNC_MS = 60_000;
/** The part of that limit that may pass between streams, or in a wait for the guest's lock. */
const SETUP_MS = 10_000;
/** The least time that a final sync gives its other targets. */
const SLOWER_TARGET_MS = 2_000;
/** Statuses count whole seconds. */
export const ROUNDED_MS = 1000;

export function erasesStatus(op: Op, guest: string): boolean {
  const isOfGuest = deletes(op, "HAResource", guest) || deletes(op, "Guest", guest);
  return isOfGuest || op.op === "store.restore" || op.op === "namespace.delete";
}

export function deletes(op: Op, kind: string, name = op.name): boolean {
  return op.op === "objects.reapply" && (op.kind ?? kind) === kind && (op.name ?? name) === name;
}

export function awaitsAdoption({ subject: name, world, ops }: Case): boolean {
  const { metadata, status } = world.api.peek(GUESTS, { namespace: NAMESPACE, name }) ?? {};
  const needsIt = status?.nodeName === undefined || world.disks.writers.has(name);
  return needsIt && ops.some((op) => deletes(op, "Guest", name)) && !metadata?.annotations?.[ADOPT_ANNOTATION];
}

/** Whether a fence device or a user can prove that the guest's host is off. */
export function hasOtherProof({ details: { unfenced }, world: { api, fenceDevices } }: Case): boolean {
  const { metadata, spec } = api.peek(CLUSTER_NODES, { namespace: NAMESPACE, name: String(unfenced) }) ?? {};
  const hasDevice = spec?.fencing.mode !== "Watchdog" && fenceDevices.working.has(String(unfenced));
  return hasDevice || metadata?.annotations?.[HOST_OFF_ANNOTATION] !== undefined;
}

export function waitsInStartOrder({ subject, details, world: { recorder, time } }: Case): boolean {
  const wait = recorder.events.findLast(
    (event) => event.subject === subject && ["boot.waits", "data.start"].includes(event.kind),
  );
  if (wait?.kind !== "boot.waits") return false;
  // The host finds out only in the guest's turn that it lacks the newest data.
  const refusal = recorder.events
    .slice(wait.i)
    .find((event) => event.subject === subject && event.kind === "service.data.refused");
  const isRefused = refusal !== undefined && time.now - refusal.t * 1000 < KNOWN_MS;
  if (details.state !== "Started" && !isRefused) return false;
  const passed = recorder.events.slice(wait.i).filter(({ kind, at }) => kind === "boot.passed-over" && at === wait.at);
  return Number(details.lateMs) < (new Set(passed.map(({ t }) => t)).size + 1) * GRACE_MS;
}

/** Whether the guest's start was ordered on such a host before that could report it, or needs the data there. */
export function awaitsReset({ subject, details, world, health }: Case): boolean {
  const { api, disks, clock } = world;
  const { status } = api.peek(HA_RESOURCES, { namespace: NAMESPACE, name: subject }) ?? {};
  const name = status?.nodeName ?? "";
  const hasFailed = (node: string) => hasFailedReset(api, world.nodes.get(node));
  if (status?.state === "Recovery" && Object.keys(details.has ?? {}).every(hasFailed)) return true;
  if (!hasFailed(name)) return false;
  const orderedMsAgo = clock.wallMs() - Date.parse(status?.lastTransitionTime ?? "");
  const { volumes = [], newest } = disks.writers.get(subject) ?? {};
  const data = disks.at(name).startable(volumes);
  const hasLastRun = newest !== undefined && data?.name === undefined && data?.content === newest;
  // HA should not choose such a host to forward an older copy. Any other move has no choice of its source.
  const mustSend = status?.state === "Relocate" && (hasLastRun || status.command?.data === undefined);
  // The host sends the disks of a stopped guest, unless a fence has taken its Lease.
  return (mustSend && wasFenced(name, world)) || !health.reportsFailedReset(name, orderedMsAgo + ROUNDED_MS);
}

export function isAmbiguous({ subject: name, world: { api, disks, names }, health, ops }: Case): boolean {
  const { volumes = [], newest } = disks.writers.get(name) ?? {};
  const hasLastRun = (node: string) => {
    const data = disks.at(node).startable(volumes);
    return data !== undefined && data.name === undefined && data.content === newest && health.isKnown(node, KNOWN_MS);
  };
  const isUnbound = api.peek(GUESTS, { namespace: NAMESPACE, name })?.status?.nodeName === undefined;
  return volumes.length > 0 && isUnbound && ops.some((op) => deletes(op, "Guest", name)) && !names.some(hasLastRun);
}

/** Whether a guest without hot-plug needs a volume that stayed behind on a former host when it was removed. */
export function lacksReturnedVolume({ subject: name, world: { api, disks } }: Case): boolean {
  const { spec, status: { vmid = 0, lastNodeName } = {} } = api.peek(GUESTS, { namespace: NAMESPACE, name }) ?? {};
  if (spec?.machine?.hotPlug === "Enabled" || lastNodeName === undefined) return false;
  return [...(disks.writers.get(name)?.returned ?? [])].some((volume) => {
    const disk = disks.at(lastNodeName).find({ vmid, volume });
    return disk === undefined || disk.replicaOf !== undefined;
  });
}

/**
 * Whether the agent never confirmed that an armed watchdog covers the guest. The CRM then cannot assume that a watchdog
 * reset has stopped the guest, and does not fail it over by timeout.
 */
export function isUnguarded({ subject, details, world, health }: Case): boolean {
  if (details.hadAgent !== undefined) return details.hadAgent === false;
  const statusOf = (name: string) => world.api.peek(HA_RESOURCES, { namespace: NAMESPACE, name })?.status;
  const isUnconfirmed = (guest: string) => !health.guards.has(guest) && statusOf(guest)?.guarded !== true;
  if (Array.isArray(details.guests)) return details.guests.every(isUnconfirmed);
  const { nodeName = "", command, result } = statusOf(subject) ?? {};
  const isAnswered = result !== undefined && result.uid === command?.uid;
  return world.nodes.get(nodeName)?.power === false && !isAnswered && isUnconfirmed(subject);
}

/** The failover to this node, if a reboot interrupted its start and no start has succeeded until this one. */
export function interruptedFailover({ subject, details, world: { recorder, nodes } }: Case): SimEvent | undefined {
  const [node, all] = [String(details.node), recorder.events.filter((event) => event.subject === subject)];
  const bootedAt = (nodes.get(node)?.poweredAt ?? 0) / 1000;
  // The last run is the one that is being judged.
  const since = all.filter(({ kind }) => kind === "data.start" || kind === "data.resume").at(-2)?.t ?? 0;
  const events = all.filter(({ t }) => since < t && t < bootedAt);
  const failover = events.findLast(({ kind }) => kind === "service.recover");
  if (failover?.target !== node) return undefined;
  // The agent can see the command before the CRM has logged its decision.
  const step = events.findLast(({ kind, at }) => kind.startsWith("start.") && at === node);
  return step?.kind === "start.begin" && (failover.t - step.t) * 1000 < START_MS ? failover : undefined;
}

/** Whether the host was fenced in its current boot, at or before `until`. */
export function wasFenced(node: string, { nodes, recorder }: Stage, until = Infinity): boolean {
  const poweredAt = nodes.get(node)?.poweredAt ?? 0;
  return recorder.events.some(
    ({ kind, subject, t }) =>
      kind === "fence.acknowledged" && subject === node && t * 1000 > poweredAt && t * 1000 <= until,
  );
}

export function hasStartedSinceFence(node: string, { subject: guest, world: { recorder } }: Case): boolean {
  const fence = recorder.events.findLast(({ kind, subject }) => kind === "fence.acknowledged" && subject === node);
  return recorder.events.some(
    ({ kind, subject, at, t }) =>
      kind === "start.begin" && subject === guest && at === node && t > (fence?.t ?? Infinity),
  );
}

export function hasOutlivedFence(node: string, { world, ops, health }: Case): boolean {
  const { api, nodes } = world;
  const host = nodes.get(node);
  const lease = api.peek(LEASES, { namespace: NAMESPACE, name: nodeLeaseName(node) });
  if (!host?.device.brokeInThisBoot) return false;
  const holdsLease = lease !== undefined && leaseHolder(lease) === `${node}/${host.bootId}`;
  // An etcd restore brings back the Lease as it was before the fence, and the host may renew it.
  if (holdsLease && !wasFenced(node, world, health.restoredAt)) return false;
  let [isBroken, needsDevice] = [false, false];
  return ops.some((op) => {
    if (op.node === node && op.op === "watchdog.break") isBroken = true;
    if (op.node === node && op.op === "fence.device") needsDevice = op.only === true;
    else if (op.op === "store.restore" || deletes(op, "ClusterNode", node)) needsDevice = false;
    return isBroken && !needsDevice;
  });
}

/** Whether the excess of a loss was written between the loss of the host and its reset, which was `lateMs` late. */
export function wasWrittenUntilReset({ details: { excessMs, cutOffMs }, world }: Case, lateMs: number): boolean {
  const fenceDelayMs = world.api.all(CLUSTERS)[0]?.status?.timings?.fenceDelay?.milliseconds ?? 0;
  return Number(excessMs) <= Math.min(Number(cutOffMs), Math.max(20_000, fenceDelayMs + ROUNDED_MS) + lateMs);
}

/** Whether a host reset itself without quorum, and has had no agent since the others began a cluster shutdown. */
export function missedShutdown({ subject, details, world, health }: Case): boolean {
  const bootedAt = world.nodes.get(subject)?.poweredAt ?? Infinity;
  const requests = world.recorder.events.filter(({ kind, t }) => kind === "shutdown.requested" && t * 1000 >= bootedAt);
  const [first] = requests;
  if (details.by !== "node.self-fenced" || !first || requests.some(({ at }) => at === subject)) return false;
  return health.lacksAgent(subject, world.time.now - first.t * 1000 - 1000) && !health.hasQuorum(subject, 1000);
}

/** Whether the guest's host needs the ledger of a host that still waits for another after a cluster shutdown. */
export function awaitsStartup({ subject, world }: Case): boolean {
  const { bootIds = [], wallMs = 0 } = parseShutdownRequest(world.api.all(CLUSTERS)[0]) ?? {};
  const guest = world.api.peek(GUESTS, { namespace: NAMESPACE, name: subject });
  const isRefused = findCondition(guest, "Ready")?.reason === "HostsNotHeard";
  const hosts = [...world.nodes.values()];
  const isMissing = hosts.some(({ power, bootId }) => !power && bootIds.includes(bootId));
  const waits = hosts.some(({ name, power, boots, poweredAt }) => {
    const lease = world.api.peek(LEASES, { namespace: NAMESPACE, name: nodeLeaseName(name) });
    const renewedMs = Date.parse(lease?.spec?.renewTime ?? "");
    const tookPart = bootIds.includes(`${name}-boot-${boots - 1}`) && renewedMs >= wallMs;
    const upMs = world.time.now - poweredAt;
    const isAwaited = world.clock.wallMs() - renewedMs > upMs && isRefused;
    // The guest needs a moment to start once the wait has ended.
    return power && tookPart && (upMs < PEERS_WITHIN_MS ? isAwaited : upMs < PEERS_WITHIN_MS + KNOWN_MS);
  });
  return isMissing && waits;
}

/** Whether a pool fault has interrupted a Restore between two disks, and no repair has had the chance to repeat it. */
export function isPartlyRestored({ subject, world, ops }: Case): boolean {
  const node = interruptedRestore(subject, world)?.status?.nodeName;
  const fault = ops.findLastIndex((each) => /^pool\.(?!mend)/.test(each.op) && each.node === node);
  if (node === undefined || fault < 0) return false;
  const isRepeating = world.api.all(RESTORES).some((each) => each.spec.guestName === subject && !hasEnded(each));
  const hasBackup = world.api
    .all(BACKUPS)
    .some(({ spec, status }) => spec.guestName === subject && status?.phase === "Completed");
  return !ops.slice(fault).some(({ op }) => op === "repair") || isRepeating || !hasBackup;
}

/** Whether a slow link held the guest's stream up until the final sync's time limit, or another target had all writes. */
export function isLinkTooSlow({ subject, details, world: { disks, time } }: Case): boolean {
  const from = time.now - Number(details.withinMs);
  const streams = disks.transfers
    .heldUp(String(details.node), from)
    .filter(({ isIncremental, target }) => isIncremental && target === details.target)
    .filter(({ vmid }) => vmid === disks.writers.get(subject)?.volumes[0]?.vmid);
  // A stream is sampled up to half a second before its end. A restore counts as a stop just after its final sync.
  const heldMs = streams.reduce((sum, { since, at }) => sum + at - Math.max(since, from), 500);
  const isFinal = streams.some(({ at }) => at > time.now - Number(details.stoppedMsAgo) - ROUNDED_MS);
  return isFinal && heldMs >= (details.isSentElsewhere ? SLOWER_TARGET_MS : FINAL_SYNC_MS - SETUP_MS);
}

/** Whether a shutdown aborted this target's final sync, after it had as long again as a target with all writes. */
export function isSlowerTarget({ subject, details: { node, target, stoppedMsAgo }, world, health }: Case): boolean {
  const { volumes = [], newest } = world.disks.writers.get(subject) ?? {};
  const finalSync = (to: unknown) => {
    const job = world.api
      .all(REPLICATION_JOBS)
      .find(({ spec, status }) => spec.guestName === subject && status?.targetNodeName === to);
    const { reason, startTime = "", completionTime = "" } = job?.status?.lastRun ?? {};
    const [start, end] = [Date.parse(startTime), Date.parse(completionTime)];
    return world.clock.wallMs() - start < Number(stoppedMsAgo) + ROUNDED_MS ? { reason, start, end } : undefined;
  };
  const own = finalSync(target);
  if (!world.host(String(node)).goesDown || own?.reason !== "Aborted" || own.end - own.start < 2000) return false;
  return world.names.some((other) => {
    if (other === node || !health.isKnown(other, 0)) return false;
    const { start, end } = finalSync(other) ?? { start: own.start, end: own.start };
    const hadAsLongAgain = own.end - end >= end - start - 2 * ROUNDED_MS;
    return hadAsLongAgain && world.disks.at(other).startable(volumes)?.content === newest;
  });
}

/** Whether the guest is in Error because a fenced host with a broken watchdog truly reported it running. */
export function wasReportedAfterFence({ subject, world: { guests, recorder }, ops }: Case): boolean {
  const events = recorder.events.filter((event) => event.subject === subject);
  const last = events.findLast(({ kind }) => kind === "service.state");
  if (last?.to !== "Error") return false;
  const cause = (wanted: string) => events.find(({ kind, t }) => kind === wanted && t === last.t);
  const wasCurrent = (host: unknown) => guests.lastRanAt(subject, String(host)) >= last.t * 1000 - KNOWN_MS;
  const outlivedFence = (host: unknown) => {
    // A guest that has returned to the host since the failover is not the instance that outlived the fence.
    const lastThere = events.findLast(
      ({ kind, node, to }) =>
        node === host && (kind === "service.recover" || (kind === "service.state" && to === "Started")),
    );
    return (
      lastThere?.kind === "service.recover" && ops.some(({ op, node }) => op === "watchdog.break" && node === host)
    );
  };
  // After an etcd restore, both hosts can hold their Leases. `guest.runs-twice` judges the double run itself.
  const both = cause("service.runs-twice")?.nodes?.toString().split(", ");
  const hosts = both ?? [cause("service.runs-elsewhere")?.elsewhere];
  return hosts.every(wasCurrent) && hosts.some(outlivedFence);
}

/**
 * Whether the guest's start was already past the agent's last read of its Lease at the time `at`. After that read, a
 * start takes two round trips and the process's startup, plus any freeze of the host that interrupts it.
 */
export function isDuringStart(at: number, { subject, details, world }: Case): boolean {
  const host = world.nodes.get(String(details.node));
  const oneWayMs = world.scenario.cluster.apiLatencyMs + (host?.link.state.delayMs ?? 0);
  const begun = world.recorder.events.findLast(
    (event) => event.kind === "start.begin" && event.subject === subject && event.at === details.node,
  );
  const freezes = host?.freezes.filter(({ from }) => from >= (begun?.t ?? Infinity) * 1000) ?? [];
  const frozenMs = freezes.reduce((sum, { from, until }) => sum + Math.max(0, until - Math.max(from, at)), 0);
  return world.time.now - at - frozenMs <= 4 * oneWayMs + START_MS;
}

/**
 * Whether an etcd restore erased the guest's failover from this host. Each host that could know of it has been absent
 * since, and a user has confirmed that it is off.
 */
export function hadNoWitness({ subject: name, world: { recorder }, health }: Case): boolean {
  const runs = recorder.events.filter(({ kind, subject }) => /^data\.(start|resume)$/.test(kind) && subject === name);
  const next = runs.pop();
  const left = runs.findLastIndex(({ node }) => node === next?.node);
  const erased = runs[left + 1];
  if (!next || left < 0 || !erased) return false;
  const [erasedAt, startedAt] = [health.witnesses.erasedAt(erased.t * 1000), next.t * 1000];
  if (runs.some(({ t }) => t * 1000 > erasedAt)) return false;
  const isSince = (t: number) => erasedAt <= t * 1000 && t * 1000 <= startedAt;
  const confirmed = recorder.events.flatMap(({ kind, cmd, t }) =>
    kind === "inject" && (cmd as Op).op === "node.confirm-off" && isSince(t) ? (cmd as Op).node : [],
  );
  const witnesses = health.witnesses.inContact(erased.t * 1000, erasedAt).add(String(erased.node));
  return (
    witnesses.isSubsetOf(new Set(confirmed)) &&
    witnesses.isDisjointFrom(health.witnesses.inContact(erasedAt, startedAt))
  );
}

/** Whether a user has removed each of the missing volumes from this site's Guest since its promotion began. */
export function wasRemovedDuringPromotion({ subject: name, details, world: { recorder } }: Case): boolean {
  const events = recorder.events.filter(({ subject }) => subject === name);
  const began = events.findLastIndex(({ phase }) => phase === "Promoting");
  const removed = events
    .slice(began)
    .flatMap(({ kind, site, volume }) => (kind === "volume.removed" && site === events[began]?.site ? volume : []));
  return Array.isArray(details.dropped) && details.dropped.every((volume) => removed.includes(volume));
}
