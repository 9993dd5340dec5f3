/**
 * The invariants of every run with shipped parts. They are checked after each event. A failure becomes an event of
 * class `violation`:
 *
 * - guest.runs-twice: on two hosts that both run.
 * - guest.started-without-lease: on a node whose lease its agent no longer holds.
 * - guest.not-running: wanted, and not up where it belongs, when the scenario says that all must be well again
 *   (`settled_at`).
 * - guest.in-error: given up although nothing of it ever failed.
 * - lease.held-again: by a boot that was fenced while guests ran there.
 * - start.too-often: tried again more often on a node, or on more nodes, than its policy allows.
 * - decision.failed: an exception in a decision.
 * - fence.not-proven: the proof on record does not hold when it is checked again, as `kubectl quorate prove` does.
 * - fence.without-cause: while only API servers, agents and controllers failed.
 * - decision.livelock: processes react to each other's writes for ever, see livelock.ts. The world ends with it.
 * - reset.needless: a host that had its Lease and reached the API server all the time, see needless-reset.ts.
 * - late-fence: a proof that could be complete is not, see late-fence.ts.
 * - leak: a snapshot, clone, lock or temporary file is left when all is settled, see protection/leaks.ts.
 * - data.*: see disks/data-rules.ts.
 * - status.*: see protection/results.ts and protection/standing-status.ts.
 * - progress.*, loss.*, and the rules that span two sites: see sites/.
 *
 * What is decided is read from the store itself, as it is at that moment.
 *
 * With `because` it is no fault of the decisions: a watchdog that does not fire makes a fence by time-outs wrong, as
 * documented, and nobody moves other guests to make room for one.
 */
import { compileRules, type Rule } from "../controllers/ha/step/index.ts";
import {
  CLUSTER_NODES,
  type ClusterNode,
  CRM_HOLDER,
  GUESTS,
  HA_RESOURCES,
  type HAResource,
  nodeLeaseName,
  resourcesOf,
} from "../crds/index.ts";
import { LEASES, type Lease, leaseHolder } from "../kube/index.ts";
import { checkFence } from "../plugin/failover/prove.ts";
import type { MemoryApi, StoreWrite } from "./api/memory-api.ts";
import { NAMESPACE } from "./cluster-objects.ts";
import type { Guests } from "./guests.ts";
import type { Recorder, SimEvent } from "./recorder.ts";
import type { Op, Scenario } from "./scenario.ts";
import type { Leak } from "./storage-moves/move-rules.ts";

/** After these operations, a guest may rightly wait for a person. Only the strict invariants count then. */
const ADMINISTRATION = [
  "objects.reapply",
  "finalizer.strip",
  "node.remake",
  "timings.set",
  "votes.set",
  "guest.bind",
  "store.backup",
  "store.restore",
  "namespace.delete",
  "release.reinstall",
  "release.second",
];

/** Violations that administrators may cause. They do not count after such operations. */
const EXCUSED = new Set([
  "guest.not-running",
  "guest.in-error",
  "late-fence",
  "start.too-often",
  "leak",
  "progress.not-running",
  "progress.unfinished",
  "progress.copy-behind",
]);

/** Operations that must never fence a node, however they are combined. */
const HARMLESS = new Set([
  "api.reach",
  "store.fault",
  "agent.kill",
  "agent.start",
  "agent.ensure",
  "agent.freeze",
  "agent.thaw",
  "agent.restart",
  "leader.crash",
  "coordinator.stop",
  "coordinator.start",
  "clock.step",
  "maintenance",
  "disarm",
  "arm",
  "service.want",
  "service.move",
  "migration.at",
  "migration.delete",
  "service.stop",
  "service.add",
  "service.delete",
  "service.lock",
  "service.unlock",
  "service.stats",
  "guest.set",
  "guest.request",
  "fence.device",
  "watchdog.break",
  "watchdog.mend",
  "delay",
  "skip-round",
  "repair",
  "api.ails",
  "watches.break",
  "watchdog.gone",
  "cluster.adopt",
  "pool.lose",
  "pool.fill",
  "pool.suspend",
  "pool.mend",
  "transfer.link",
  "job.run",
  "job.add",
  "job.delete",
  "policy.delete",
  "policy.unselect",
  "service.consent",
  "snapshot.take",
  "snapshot.restore",
  "snapshot.delete",
  "guest.clone",
  "backup.take",
  "backup.restore",
  "backup.delete",
  "drill.run",
  "volume.add",
  "volume.grow",
  "volume.remove",
  "volume.move",
  "volume.revert",
  "volume.at",
  "sync.at",
  "guest.shutdown",
  "guest.hang",
  "store.reach",
  "operation.delete",
  ...ADMINISTRATION,
]);

const FENCES = new Set(["node.self-fenced", "fence.acknowledged"]);
const FAILURES = new Set(["start.fail", "run.fail", "stop.fail", "move.fail"]);

export interface WatchedParts {
  readonly scenario: Scenario;
  readonly recorder: Recorder;
  readonly guests: Guests;
  readonly api: MemoryApi;
  /** Virtual seconds. */
  now(): number;
  /** The host has power and does not stand still. */
  runs(node: string): boolean;
  /** The boot that a host lives in. */
  bootOf(node: string): string;
  /** No mirror keeps the guest from running in this cluster. */
  isPrimary(id: string): boolean;
  /** Why a guest cannot run for lack of data. */
  lacksData(id: string): string | undefined;
  leaks(): readonly Leak[];
}

export class Invariants {
  readonly #parts: WatchedParts;
  readonly #seen = new Set<string>();
  #mayFence: boolean;
  readonly #broken = new Set<string>();
  readonly #byDeviceOnly = new Set<string>();
  /** A host whose watchdog was broken while a fence by time-outs was believed. */
  #unfit: string | undefined;
  /** The first such operation of an administrator. */
  #meddled: string | undefined;
  /** `<node>/<boot>` whose Lease the CRM took while guests ran there. */
  readonly #fenced = new Set<string>();
  /** `service@node` -> failed starts in a row under one agent. */
  readonly #failedHere = new Map<string, number>();
  readonly #wasUp = new Set<string>();
  /** Guests with a failed start, stop or move. */
  readonly #failed = new Set<string>();

  constructor(parts: WatchedParts) {
    this.#parts = parts;
    const { nodes, initialState } = parts.scenario;
    this.#mayFence = initialState !== undefined || Object.values(nodes).some((node) => node.joined && !node.power);
    parts.recorder.onEvent = (event) => this.#check(event);
  }

  injected(op: Op): void {
    if (!HARMLESS.has(op.op)) this.#mayFence = true;
    if (ADMINISTRATION.includes(op.op) && op.op !== "store.backup") this.#meddled ??= op.op;
    const node = String(op.node);
    if (op.op === "fence.device") {
      if (op.only === true) this.#byDeviceOnly.add(node);
      else this.#byDeviceOnly.delete(node);
    }
    if (op.op === "watchdog.break") this.#broken.add(node);
    if (op.op === "watchdog.mend") this.#broken.delete(node);
    if (op.op === "repair") this.#broken.clear();
    this.#unfit ??= [...this.#broken].find((name) => !this.#byDeviceOnly.has(name));
  }

  agentStarted(node: string): void {
    for (const key of this.#failedHere.keys()) if (key.endsWith(`@${node}`)) this.#failedHere.delete(key);
  }

  guestStarted(id: string, node: string): void {
    const { api, bootOf } = this.#parts;
    const lease = api.peek(LEASES, { namespace: NAMESPACE, name: nodeLeaseName(node) });
    const holder = lease === undefined ? "" : leaseHolder(lease);
    if (holder !== `${node}/${bootOf(node)}`) this.violated("guest.started-without-lease", id, { node, holder });
  }

  /** Something was written. */
  written({ type, before, after }: StoreWrite): void {
    if (type.plural === LEASES.plural && before !== undefined && after !== undefined)
      this.#leaseWritten(leaseHolder(before as Lease), leaseHolder(after as Lease));
    if (type.plural === CLUSTER_NODES.plural && after !== undefined)
      this.#nodeWritten(before as ClusterNode | undefined, after as ClusterNode);
    if (type.plural !== HA_RESOURCES.plural || after === undefined) return;
    const { metadata, spec, status } = after as HAResource;
    const tried = status?.attempts?.triedNodeNames ?? [];
    if (status?.state === "Error" || tried.length <= spec.maxRelocations) return;
    this.violated("start.too-often", metadata.name, { tried, allowed: spec.maxRelocations });
  }

  #nodeWritten(before: ClusterNode | undefined, after: ClusterNode): void {
    const decided = (node: ClusterNode | undefined) => node?.status?.fence?.lastFence?.proof?.decisionTime;
    if (decided(after) === decided(before)) return;
    const failed = checkFence(after)?.steps.filter(({ holds }) => !holds) ?? [];
    if (failed.length > 0)
      this.violated("fence.not-proven", after.metadata.name, { steps: failed.map(({ says }) => says) });
  }

  /** A boot that was fenced while guests ran there never holds its Lease again. */
  #leaseWritten(before: string, after: string): void {
    const [node = ""] = before.split("/");
    const { guests, bootOf } = this.#parts;
    if (after === CRM_HOLDER && before === `${node}/${bootOf(node)}` && guests.runningOn(node).size > 0)
      this.#fenced.add(before);
    if (after !== before && this.#fenced.has(after)) this.violated("lease.held-again", after, {});
  }

  afterEvent(): void {
    const { guests, runs } = this.#parts;
    if (guests.onSeveral.size === 0) return;
    for (const id of guests.onSeveral) {
      const nodes = guests.nodesOf(id).filter(runs);
      if (nodes.length > 1) this.violated("guest.runs-twice", id, { nodes });
    }
  }

  /** Of the guest under HA. */
  stateOf(id: string): string | undefined {
    return this.#parts.api.peek(HA_RESOURCES, { namespace: NAMESPACE, name: id })?.status?.state;
  }

  /** Every guest that is wanted runs where it belongs, or waits for a person. */
  get isWell(): boolean {
    const waits = ({ metadata, status }: HAResource) =>
      status?.state === "Error" || this.#parts.lacksData(metadata.name) !== undefined;
    return (
      this.#wanted().every((resource) => this.#isUp(resource) || waits(resource)) && this.#parts.leaks().length === 0
    );
  }

  /** Notes who is up: a guest may be on its way just when all is settled. */
  settling(): void {
    for (const resource of this.#wanted()) if (this.#isUp(resource)) this.#wasUp.add(resource.metadata.name);
  }

  /** Nothing fails any more, and there was time to get well. */
  settled(): void {
    this.settling();
    for (const { node, what } of this.#parts.leaks()) this.violated("leak", what, { node });
    for (const { metadata, status } of this.#wanted()) {
      const { name: id } = metadata;
      if (this.#wasUp.has(id) || this.#parts.lacksData(id) !== undefined) continue;
      const { state = "none", nodeName: node } = status ?? {};
      const shown = { state, node, nodes: this.#parts.guests.nodesOf(id) };
      const because = this.#hasEligibleNode(id)
        ? {}
        : { because: "its rules leave it no node as the others are placed" };
      if (state !== "Error") this.violated("guest.not-running", id, { ...shown, ...because });
      else if (!this.#failed.has(id)) this.violated("guest.in-error", id, {});
    }
  }

  #wanted(): HAResource[] {
    const { api, isPrimary } = this.#parts;
    return resourcesOf({ guests: api.all(GUESTS), resources: api.all(HA_RESOURCES) }).filter(
      ({ metadata, spec }) =>
        spec.state === "Started" && metadata.deletionTimestamp === undefined && isPrimary(metadata.name),
    );
  }

  /** Some node is allowed for it, with all of them online and every other guest left where it is. */
  #hasEligibleNode(id: string): boolean {
    const { scenario, api } = this.#parts;
    const declared = Object.keys(scenario.nodes);
    const nodes = declared.filter((name) => scenario.nodes[name]?.joined === true);
    const resources = new Map(api.all(HA_RESOURCES).map((resource) => [resource.metadata.name, resource]));
    const groupOf = new Map(
      [...resources].flatMap(([each, { spec }]) => (spec.groupName ? [[each, spec.groupName]] : [])),
    );
    const { compiled } = compileRules(scenario.rules as readonly Rule[], declared.length, scenario.groups, groupOf);
    const preference = compiled.preference.get(id);
    const allowed = preference?.strict === true ? nodes.filter((node) => node in preference.nodes) : nodes;
    const partners = (compiled.apart.get(id) ?? []).map((partner) => resources.get(partner)?.status);
    return allowed.some(
      (node) => !partners.some((status) => status?.nodeName === node || status?.targetNodeName === node),
    );
  }

  /** It runs where it belongs and nowhere else. */
  #isUp({ metadata, status }: HAResource): boolean {
    const on = this.#parts.guests.nodesOf(metadata.name);
    return (
      on.length === 1 && on[0] === status?.nodeName && (status?.state === "Started" || status?.state === "Migrate")
    );
  }

  #check(event: SimEvent): void {
    const id = event.subject ?? "";
    if (FENCES.has(event.kind) && !this.#mayFence) this.violated("fence.without-cause", id, { by: event.kind });
    if (event.kind === "service.skipped") this.violated("decision.failed", id, { error: event.error });
    if (FAILURES.has(event.kind)) this.#failed.add(id);
    const resource = this.#parts.api.peek(HA_RESOURCES, { namespace: NAMESPACE, name: id });
    if (!resource) return;
    const here = `${id}@${event.at}`;
    if (event.kind === "start.ok" || event.kind === "start.give-up") this.#failedHere.delete(here);
    if (event.kind === "start.fail") this.#countFailure(here, id, resource.spec.maxRestarts + 1, event.at);
  }

  #countFailure(here: string, id: string, allowed: number, node: string | undefined): void {
    const failed = (this.#failedHere.get(here) ?? 0) + 1;
    this.#failedHere.set(here, failed);
    if (failed > allowed) this.violated("start.too-often", id, { node, failed, allowed });
  }

  /** Once for the same guest and place. */
  violated(kind: string, subject: string, shown: Readonly<Record<string, unknown>>): void {
    const key = `${kind} ${subject} ${String(shown.nodes ?? shown.node ?? "")}`;
    if (this.#seen.has(key)) return;
    this.#seen.add(key);
    const { recorder, now } = this.#parts;
    recorder.add(now(), { actor: "env", class: "violation", kind, subject, ...shown, ...this.excuse(kind) });
  }

  /** Why a violation of this kind is no fault of the decisions. */
  excuse(kind: string): { readonly because?: string } {
    if (kind === "lease.held-again") return {};
    if (this.#unfit !== undefined) return { because: `the watchdog of ${this.#unfit} does not fire` };
    return this.#meddled !== undefined && EXCUSED.has(kind) ? { because: `administrators: ${this.#meddled}` } : {};
  }
}
