import { CLUSTERS, nodeLeaseName } from "../crds/index.ts";
import { LEASES, leaseHolder } from "../lib/kube/index.ts";
import { NAMESPACE } from "./cluster-objects.ts";
import type { Health } from "./disks/health.ts";
import { START_MS } from "./host/guest-units.ts";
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
/** Statuses count whole seconds. */
export const ROUNDED_MS = 1000;

export function erasesStatus(op: Op, guest: string): boolean {
  const isOfGuest = deletes(op, "HAResource", guest) || deletes(op, "Guest", guest);
  return isOfGuest || op.op === "store.restore" || op.op === "namespace.delete";
}

export function deletes(op: Op, kind: string, name = op.name): boolean {
  return op.op === "objects.reapply" && (op.kind ?? kind) === kind && (op.name ?? name) === name;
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
function wasFenced(node: string, { nodes, recorder }: Stage, until = Infinity): boolean {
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
