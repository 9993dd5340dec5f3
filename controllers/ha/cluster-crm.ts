import { randomBytes as systemRandomBytes } from "node:crypto";
import { CLUSTER_NODES, resourcesOf } from "../../crds/index.ts";
import type { Clock } from "../../lib/clock.ts";
import { classify } from "../../lib/errors.ts";
import { type EventRecorder, histogram, type KubeApi, type Write } from "../../lib/kube/index.ts";
import type { Logger } from "../../lib/log.ts";
import { execute, type Leadership, wallAt } from "../runtime/index.ts";
import { type ApplyContext, applyCrmEffects } from "./apply.ts";
import { BackgroundWriter } from "./background-writer.ts";
import {
  type InitialCommands,
  initialCommands,
  isOverwritten,
  stateOnRecord,
  type VolatileState,
} from "./beginning.ts";
import { unrecoverableNodes } from "./cluster-status.ts";
import { ClusterWatch, observerInput } from "./cluster-watch.ts";
import type { ProvenFence } from "./effect-writes.ts";
import { emitEvent, recordedEvents } from "./emit-events.ts";
import { failoverNotes } from "./failover-notes.ts";
import { FenceOrders, fenceRequests } from "./fence-orders.ts";
import { isIdle } from "./idle.ts";
import { countLiveMigrations, forgetLiveMigrations } from "./live-metrics.ts";
import { CrmMetrics } from "./metrics.ts";
import { Migrations } from "./migrations.ts";
import type { ClusterObjects } from "./objects.ts";
import type { ObserverInput } from "./observer.ts";
import { proofWrite } from "./proof-display.ts";
import { observationOf } from "./readiness.ts";
import { type OnRecord, readInventories, readOnRecord } from "./reading.ts";
import { spentResults } from "./records.ts";
import { withdrawnConfirmations } from "./restored-confirmations.ts";
import { sideWrites, writesBeside } from "./side-writes.ts";
import {
  type CrmState,
  type CrmStepResult,
  type CrmView,
  crmStep,
  DEFAULT_CRM_PARAMETERS,
  type HaEvent,
  type Milliseconds,
} from "./step/index.ts";
import { storeWentBackOf } from "./store-went-back.ts";
import { crmView } from "./view.ts";

export interface ClusterCrmOptions {
  readonly namespace: string;
  readonly client: KubeApi;
  readonly clock: Clock;
  readonly log: Logger;
  readonly events: EventRecorder;
  /** The cached objects. Undefined if the namespace has no adopted Cluster, or the caches are stale. */
  readonly objects: () => ClusterObjects | undefined;
  /** Resolves when the caches hold lists that began after this call. */
  readonly relist: () => Promise<void>;
  /** See CrmOptions. */
  readonly leaseRenewalMilliseconds?: number;
  readonly randomBytes?: (size: number) => Buffer;
}

const ROUND_MS = 1_000;
/** A quiet cluster still has a round this often, for decisions that depend on time alone. All of those take minutes. */
const QUIET_ROUND_MS = 5_000;
/** How long a new leader observes Leases before it reports an agent as unresponsive. */
const SETTLE_MS = 10_000;
const STEPS_A_ROUND = 8;
/**
 * After this many failed rounds in a row, the next ones wait. Before that, each failed round is repeated at once: a
 * conflict or two is normal in a failover.
 */
const FAILURES_AT_ONCE = 3;
const roundSteps = histogram(
  "quorate_crm_round_steps",
  "Steps until an HA round settled.",
  ["namespace"],
  [1, 2, 3, 4, 6, 8],
);

/**
 * The CRM of one cluster. `observe` runs in every replica and only tracks Leases. `round` runs in the leader: it builds
 * the view, calls `crmStep` and applies the effects.
 */
export class ClusterCrm {
  readonly #options: ClusterCrmOptions;
  readonly #watch: ClusterWatch;
  #migrations = new Migrations();
  readonly #beside: BackgroundWriter;
  readonly #proofs: BackgroundWriter;
  readonly #proofsTried = new Map<string, Milliseconds>();
  readonly #metrics: CrmMetrics;
  readonly #fences = new Map<string, ProvenFence>();
  #fenceOrders: FenceOrders;
  #state: CrmState | undefined;
  #remembered: VolatileState = {};
  #incarnation = "";
  /** The prefix of this leader's command UIDs. It changes whenever the state is rebuilt. */
  #beginning = "";
  #spentResults: ReadonlyMap<string, string> = new Map();
  #begun: InitialCommands = new Map();
  /** Since when this replica has been the leader with an uninterrupted connection to the API server. */
  #listensSince: Milliseconds = Number.NEGATIVE_INFINITY;
  #lastRound: Milliseconds = Number.NEGATIVE_INFINITY;
  #lastRead: Milliseconds = Number.NEGATIVE_INFINITY;
  /** Rounds in a row that ended with an error. */
  #failures = 0;
  #changes = 0;
  /** The change count and membership at the last idle round, used to skip rounds while neither changes. */
  #quiet: { readonly changes: number; readonly verdict: string } | undefined;

  constructor(options: ClusterCrmOptions) {
    this.#options = options;
    this.#watch = new ClusterWatch(options.leaseRenewalMilliseconds);
    this.#beside = new BackgroundWriter(options);
    this.#proofs = new BackgroundWriter(options);
    this.#metrics = new CrmMetrics(options.namespace);
    this.#fenceOrders = new FenceOrders(options.randomBytes);
  }

  /** An object changed, so a round is needed. The mere renewal of a Lease does not count. */
  changed(): void {
    this.#changes += 1;
  }

  /**
   * Whether a round is due: work is pending, an object or the membership has changed, or the idle interval has passed.
   * Call it after each `observe`.
   */
  needsRound(): boolean {
    const quiet = this.#quiet;
    const { verdict } = this.#watch.observer;
    if (quiet === undefined || quiet.changes !== this.#changes || quiet.verdict !== verdict) return true;
    return this.#options.clock.elapsedMs() - this.#lastRound >= QUIET_ROUND_MS;
  }

  /** Whether a proof waits for the next renewal of a Lease. */
  get waitsForRenewals(): boolean {
    return this.#watch.observer.isProofClosing(this.#options.clock.elapsedMs());
  }

  /** Samples the cached Leases. Call it when their content changes, and at least twice a second. */
  observe(): void {
    const { clock } = this.#options;
    const objects = this.#options.objects();
    if (objects !== undefined) this.#watch.observe(objects, clock.elapsedMs(), clock.wallMs());
  }

  /** Discards the leader's state when leadership ends. The next term rebuilds it from the API objects. */
  forget(): void {
    this.#state = undefined;
    const { left: _, ...settled } = this.#remembered;
    this.#remembered = settled;
    this.#failures = 0;
    this.#quiet = undefined;
    this.#migrations = new Migrations();
    this.#fenceOrders = new FenceOrders(this.#options.randomBytes);
    this.#metrics.forget();
    forgetLiveMigrations(this.#options.namespace);
  }

  /**
   * Runs steps until no more Leases are taken or released. After a failed write, the next round rebuilds the state.
   * @throws QuorateError if an effect could not be applied
   */
  async round(leadership: Leadership): Promise<void> {
    let steps = 0;
    try {
      for (let step = 0; step < STEPS_A_ROUND; step += 1) {
        const stored = this.#options.objects();
        if (stored && isOverwritten(this.#begun, resourcesOf(stored), this.#beginning)) this.#state = undefined;
        if (this.#mustBegin(leadership.incarnation) && this.#waitsToBegin()) return;
        const read = await this.#reread(leadership);
        // After a fence, reread the disk reports: the host may have completed a replication run just before it.
        const reports = step === 0 ? {} : await readInventories(this.#options, leadership.signal);
        this.observe();
        const known = { changes: this.#changes, verdict: this.#watch.observer.verdict };
        const cached = this.#options.objects();
        if (cached === undefined) this.#listensSince = this.#options.clock.elapsedMs();
        if (cached === undefined || leadership.signal.aborted || !leadership.mayAct()) return;
        // The caches may lag behind what the previous leader wrote.
        if (read !== undefined) this.#watch.takeTimings(read.cluster, read.nodes);
        steps += 1;
        this.#quiet = undefined;
        const { leasesChanged, quiet } = await this.#step({ ...cached, ...reports, ...read }, leadership);
        if (quiet) this.#quiet = known;
        if (leasesChanged) continue;
        this.#failures = 0;
        return;
      }
      this.#options.log.warn("the round did not settle; the next one continues it");
    } catch (error) {
      this.#state = undefined;
      this.#quiet = undefined;
      this.#failures += 1;
      throw error;
    } finally {
      roundSteps.observe({ namespace: this.#options.namespace }, steps);
    }
  }

  /** Runs one step, and writes its decisions before any informational status. */
  async #step(objects: ClusterObjects, leadership: Leadership): Promise<{ leasesChanged: boolean; quiet: boolean }> {
    const { clock } = this.#options;
    const { signal } = leadership;
    const now = clock.elapsedMs();
    const wallMs = clock.wallMs();
    // Only full rounds accept requests, so a new Migration forces one.
    const isAsked = objects.migrations.some(({ status }) => status?.observedGeneration === undefined);
    const sameRound = !isAsked && now - this.#lastRound < ROUND_MS;
    if (!sameRound) this.#lastRound = now;
    const before = this.#begin(objects, leadership.incarnation, now);
    const view = this.#view(objects, before, sameRound, { elapsedMs: now, wallMs });
    const facts = { objects, view, wallMs, settled: this.#isSettled(now) };
    const result = crmStep(before, this.#migrations.steer({ ...facts, state: before }), now, DEFAULT_CRM_PARAMETERS);
    const context = this.#context(objects, view, leadership, now);
    const { storeWentBack } = result.state;
    const wentBack = view.quorate && storeWentBack !== undefined && storeWentBack.since !== before.storeWentBack?.since;
    // Withdraw power-off confirmations before recording the etcd restore: a later leader would not do it.
    const nodes = wentBack ? await this.#withdrawConfirmations(signal) : objects.nodes;
    const leasesChanged = await applyCrmEffects(result.effects, { ...objects, nodes }, context, (applied) =>
      this.#report(recordedEvents(before, result, applied), objects),
    );
    const fences = this.#fenceOrders.follow(objects, view, result.effects, { elapsedMs: now, wallMs });
    await this.#tryAll(fences.writes, signal);
    this.#keep(before, result);
    this.#report([...result.events, ...fences.events], objects);
    this.#metrics.step(result, view, now);
    this.#metrics.show(objects.resources, objects.guests);
    countLiveMigrations(this.#options.namespace, objects.leases);

    const moment = { elapsedMs: now, wallMs };
    let isWritten = true;
    if (!sameRound) {
      isWritten = await this.#tryAll(sideWrites(objects, result, context, moment), signal);
      this.#beside.start(() => writesBeside(objects, result, context, moment), signal);
    }
    const after = { ...facts, state: result.state };
    const moves = this.#migrations.writes(after, result.refused);
    isWritten = (await this.#tryAll(moves, signal)) && isWritten;
    this.#proofs.start(() => this.#proofWrites(objects, result.state, view), signal);
    if (wentBack) {
      this.#state = undefined; // all objects are being read again
      return { leasesChanged: true, quiet: false };
    }
    // This was no full round, so the work of full rounds is still to be done.
    return { leasesChanged, quiet: !sameRound && isWritten && view.quorate && isIdle(result) };
  }

  #report(events: readonly HaEvent[], objects: ClusterObjects): void {
    this.#metrics.count(events, (node) => this.#watch.observer.lastMemberAt(node));
    for (const event of events) emitEvent(event, objects, this.#options);
  }

  /** Withdraws power-off confirmations. Returns the reread nodes, since stale ones would write a proof back. */
  async #withdrawConfirmations(signal: AbortSignal): Promise<ClusterObjects["nodes"]> {
    const { client, namespace } = this.#options;
    this.#fences.clear();
    const read = async () => (await client.list(CLUSTER_NODES, { namespace, signal })).items;
    for (const write of withdrawnConfirmations(await read())) await execute(client, write, { signal });
    return read();
  }

  #view(objects: ClusterObjects, before: CrmState, sameRound: boolean, now: { elapsedMs: number; wallMs: number }) {
    const { observer } = this.#watch;
    const requests = sameRound ? [] : this.#migrations.requests(objects, before);
    const membership = observer.membership(now.elapsedMs);
    const declared = new Set(objects.nodes.map(({ metadata }) => metadata.name));
    return crmView({
      objects: { ...objects, inventories: this.#watch.copyTimes.corrected(objects, now) },
      incarnation: this.#beginning,
      quorate: membership.quorate,
      storeWentBack: observer.returns,
      strangers: [...membership.members].filter((name) => !declared.has(name)),
      overriddenAt: observer.overriddenAt,
      sameRound,
      observations: observer.observations(this.#observed(objects, now.wallMs), now.elapsedMs),
      requests,
      // A leader that has not observed the node yet counts the age of data up to now.
      ranUntil: (node, guest) => wallAt(now, observer.runTimes.until(node, guest) ?? now.elapsedMs),
      wallMs: now.wallMs,
      spentResults: this.#spentResults,
    });
  }

  #observed(objects: ClusterObjects, wallMs: number): ObserverInput {
    const requested = new Set(fenceRequests(objects, wallMs).keys());
    return { ...observerInput(objects, wallMs), confirmedOff: this.#fenceOrders.confirmed(objects.nodes), requested };
  }

  /** Keeps a step's state for the next step, once its effects are applied. */
  #keep(before: CrmState, { state }: CrmStepResult): void {
    const { left = {}, settledReturns = [], settledAt } = state;
    this.#remembered = { left, settledReturns, ...(settledAt === undefined ? {} : { settledAt }) };
    // The cached Cluster may not show yet that the etcd restore is settled.
    if (before.storeWentBack !== undefined && state.storeWentBack === undefined) this.#watch.observer.forgetReturns();
    this.#state = state;
  }

  #context(objects: ClusterObjects, view: CrmView, leadership: Leadership, now: Milliseconds): ApplyContext {
    const { clock } = this.#options;
    const { observer, awaitedWatchdog: awaited } = this.#watch;
    const { identity: leader, mayAct, signal } = leadership;
    const unrecoverable = unrecoverableNodes(objects.nodes);
    return {
      ...this.#options,
      mayAct,
      signal,
      notes: (guest, record) =>
        failoverNotes(
          record,
          { elapsedMs: now, wallMs: clock.wallMs() },
          (node) => observer.runTimes.until(node, guest),
          view.guests[guest]?.wroteUntil,
        ),
      observed: observationOf(objects, view, this.#isSettled(now)),
      confirmFence: (node, leases) =>
        this.#watch.confirm(
          node,
          { ...this.#observed(objects, clock.wallMs()), leases },
          clock.elapsedMs(),
          clock.wallMs(),
        ),
      fences: this.#fences,
      word: (disarm) => ({ leader, disarm, awaited, unrecoverable, quorate: view.quorate }),
    };
  }

  #isSettled(now: Milliseconds): boolean {
    return now - this.#listensSince > SETTLE_MS;
  }

  #proofWrites({ nodes }: ClusterObjects, state: CrmState, view: CrmView): Write[] {
    const now = this.#options.clock.elapsedMs();
    const due = proofWrite(nodes, state, view, this.#proofsTried, now);
    if (due === undefined) return [];
    this.#proofsTried.set(due.node, now);
    return [due.write];
  }

  /**
   * Executes writes whose failure does not invalidate the CRM's state. The next round retries them.
   * @returns whether all succeeded
   */
  async #tryAll(writes: readonly Write[], signal: AbortSignal): Promise<boolean> {
    let isWritten = true;
    for (const write of writes) {
      try {
        await execute(this.#options.client, write, { signal });
      } catch (error) {
        const { reason, message } = classify(error);
        this.#options.log.warn({ reason }, message);
        isWritten = false;
      }
    }
    return isWritten;
  }

  /** Reads the objects uncached when the state must be rebuilt, and in every step while an etcd restore is handled. */
  async #reread({ incarnation, signal }: Leadership): Promise<OnRecord | undefined> {
    const { client, clock, namespace, relist } = this.#options;
    const cached = this.#options.objects();
    const mustBegin = this.#mustBegin(incarnation);
    if (cached === undefined || (!mustBegin && this.#state?.storeWentBack === undefined)) return undefined;
    this.#lastRead = clock.elapsedMs();
    const read = await readOnRecord(client, { namespace, name: cached.cluster.metadata.name }, signal);
    // Later decisions use the caches, so an etcd restore must reload them too.
    if (mustBegin && storeWentBackOf(read.cluster, 0) !== undefined) await relist();
    return read;
  }

  /** Repeated failures must not cause a read of all objects four times a second. */
  #waitsToBegin(): boolean {
    return this.#failures >= FAILURES_AT_ONCE && this.#options.clock.elapsedMs() - this.#lastRead < ROUND_MS;
  }

  #mustBegin(incarnation: string): boolean {
    return this.#state === undefined || this.#incarnation !== incarnation;
  }

  #begin(objects: ClusterObjects, incarnation: string, now: Milliseconds): CrmState {
    if (this.#state !== undefined && !this.#mustBegin(incarnation)) return this.#state;
    if (this.#incarnation !== incarnation) this.#listensSince = now;
    this.#incarnation = incarnation;
    // Each rebuilt state numbers its commands from 1. Results outlive the Cluster, the process and the election Lease,
    // so UIDs need a random part.
    const { randomBytes = systemRandomBytes } = this.#options;
    this.#beginning = `${incarnation}-${randomBytes(6).toString("hex")}`;
    this.#spentResults = spentResults(resourcesOf(objects));
    this.#begun = initialCommands(resourcesOf(objects));
    return stateOnRecord(objects, this.#remembered, now);
  }
}
