import { isDeepStrictEqual } from "node:util";
import {
  bytesOf,
  CLOCK_AHEAD,
  findCondition,
  type Guest,
  nodeOfDisk,
  pendingVolumes,
  REPLICATION_JOBS,
  type ReplicationJob,
} from "../../../crds/index.ts";
import { classify, QuorateError } from "../../../lib/errors.ts";
import { counter, gauge, type KubeClient, rfc3339, TaskRunner } from "../../../lib/kube/index.ts";
import {
  type GuestLock,
  type LockRequest,
  patchStatus,
  type TransferKind,
  type TransferSlots,
  writeStatus,
} from "../../runtime/index.ts";
import type { Retention } from "./cleanup-plan.ts";
import { FirstCopies, type Sender } from "./first-copies.ts";
import { IntervalScheduler } from "./interval-scheduler.ts";
import {
  type AgentJobStatus,
  correction,
  describesOtherTarget,
  failed,
  nodesOf,
  running,
  succeeded,
  targetOf,
  withLog,
  withVolumes,
} from "./job-status.ts";
import { ProgressReporter } from "./progress-reporter.ts";
import { type RemovalOptions, Removals } from "./removal.ts";
import type { ReplicationParts, ReplicationRequest, ReplicationResult } from "./request.ts";
import { replicate } from "./run.ts";
import type { ReplicationTarget } from "./target.ts";

export interface JobRunnerOptions extends RemovalOptions {
  readonly client: KubeClient;
  readonly slots: TransferSlots;
  /** Builds the dependencies of a replication run to `target`. Throws if that node has no usable endpoint. */
  readonly parts: (
    target: string,
    guest: Guest,
  ) => Promise<
    Omit<ReplicationParts, "record" | "onProgress" | "clock" | "target"> & {
      readonly target: ReplicationTarget;
    }
  >;
}

const runs = counter("quorate_replication_runs_total", "Runs of the jobs that send from this node.", [
  "namespace",
  "replicationjob",
  "outcome",
  "reason",
]);
const sentBytes = counter("quorate_replication_sent_bytes_total", "Bytes that good runs have sent from this node.", [
  "namespace",
  "replicationjob",
]);

const queued = gauge(
  "quorate_replication_queued_runs",
  "Jobs of this node that are due, and wait for other runs to end.",
  ["namespace"],
);

interface RunMode {
  /** Whether the replication run sends the last writes of a guest that has just stopped on this node. */
  readonly isFinalSync: boolean;
  readonly skipsUnchanged: boolean;
  readonly onRecorded: (() => void) | undefined;
}

/** Jobs with a shorter interval than this do not freeze the guest's file systems. */
export const FREEZES_FROM_SECONDS = 60;
/** How long after a `tick` queued jobs may start. Ticks need quorum, so this halts the queue when quorum is lost. */
const TICK_HOLDS_MS = 2_000;
/** The delay before a job runs again if the outcome of its last run never appears in its status. */
const UNWRITTEN_MS = 300_000;

/** Runs the replication jobs of this node's guests, on schedule or on a user's request. */
export class JobRunner {
  readonly #options: JobRunnerOptions;
  /** Allows each job one task at a time: a replication run, or the removal of its copies. */
  readonly #tasks: TaskRunner;
  /**
   * Each job's last finished replication run, by job uid. The job does not start again until the watch cache shows that
   * run or `until` has passed, because its stale status could make it appear due.
   */
  readonly #ended = new Map<string | undefined, { readonly startTime: string; readonly until: number }>();
  /** The `nextSyncTime` that each job had when its last run started on this node, by job name. */
  readonly #usedTimes = new Map<string, string | undefined>();
  readonly #intervals: IntervalScheduler;
  readonly #removals: Removals;
  readonly #firstCopies: FirstCopies;
  /** The last call of `tick`, if `maxParallelRuns` left due jobs waiting. `at` is on the monotonic clock. */
  #waiting: { readonly signal: AbortSignal; readonly at: number } | undefined;

  constructor(options: JobRunnerOptions) {
    this.#options = options;
    this.#tasks = new TaskRunner({
      name: "replication",
      clock: options.clock,
      onEnd: (job, { error }) => {
        // Prevent the TaskRunner from retrying: replication runs are scheduled only from the ReplicationJob's status.
        void this.#tasks.cancel(job);
        if (error === undefined) return;
        // A job whose status write failed still looks due. Start no job before the next `tick`, to avoid a busy loop.
        this.#waiting = undefined;
        options.log.error({ job, err: error }, "the status of a replication job was not written");
      },
    });
    this.#intervals = new IntervalScheduler(options.clock);
    this.#firstCopies = new FirstCopies(options, (sender, signal) => this.#sendFirst(sender, signal));
    this.#removals = new Removals(
      options,
      (job, status) => this.#write(job, status),
      async (job, guest, target, signal) => {
        const request = { job: job.status?.jobId ?? "", target, volumes: options.volumes(guest) };
        await this.runNow(request, guest, await options.parts(target, guest), signal);
      },
    );
    options.slots.subscribe(() => this.#startQueued());
  }

  /** Starts due replication runs, and removes deleted jobs' copies. Called about once a second, only with quorum. */
  tick(signal: AbortSignal, at = this.#options.clock.elapsedMs()): void {
    const due: ReplicationJob[] = [];
    this.#intervals.keep(this.#options.jobs());
    this.#firstCopies.tick(this.#withPendingVolumes(), signal);
    for (const job of this.#options.jobs()) {
      const { name } = job.metadata;
      const isRunning = this.#tasks.isRunning(name);
      if (job.metadata.deletionTimestamp !== undefined) {
        void this.#tasks.cancel(name);
        const removal = !isRunning && this.#hasUniqueId(job) ? this.#removals.due(job) : undefined;
        if (removal !== undefined) this.#tasks.start(name, "", removal);
        continue;
      }
      if (isRunning) continue;
      if (describesOtherTarget(job) && this.#isOurs(job)) this.#tasks.start(name, "", () => this.#correct(job));
      else if (this.#isDue(job)) due.push(job);
    }
    const { locks, slots, namespace } = this.#options;
    let waiting = 0;
    // Manually requested runs come first, because a user is waiting.
    const dueSince = (job: ReplicationJob) => (isAskedFor(job) ? 0 : this.#intervals.dueSince(job));
    for (const job of due.sort((a, b) => dueSince(a) - dueSince(b))) {
      const guest = this.#sourceOf(job);
      const kind = job.status?.lastSyncTime === undefined ? "Full" : "Incremental";
      const isFree = slots.isFree(kind);
      const lock = guest && isFree ? locks.tryAcquire(job.spec.guestName, lockOf(job), signal) : undefined;
      if (guest && lock) void this.#start(job, guest, lock, kind);
      if (!isFree) waiting += 1;
    }
    queued.set({ namespace }, waiting);
    this.#waiting = waiting === 0 ? undefined : { signal, at };
  }

  /** Starts the jobs that `maxParallelRuns` held back as soon as a transfer ends, rather than at the next `tick`. */
  #startQueued(): void {
    const { signal, at = Number.NEGATIVE_INFINITY } = this.#waiting ?? {};
    if (signal?.aborted === false && this.#options.clock.elapsedMs() - at < TICK_HOLDS_MS) this.tick(signal, at);
  }

  /**
   * Sends the last writes of a guest that has just stopped here. Cancels the job's current replication run, and ignores
   * its bandwidth limit. Resolves when the outcome is in the job's status.
   * @param onRecorded called once the target has all data and the job's status shows it
   */
  async runFinalSync(job: ReplicationJob, signal: AbortSignal, onRecorded?: () => void): Promise<void> {
    const { name } = job.metadata;
    while (!signal.aborted && this.#isOurs(job)) {
      await this.#tasks.cancel(name);
      const lock = await this.#options.locks.acquire(job.spec.guestName, lockOf(job), signal).catch(() => undefined);
      const guest = this.#sourceOf(job);
      if (guest !== undefined && lock !== undefined && !this.#tasks.isRunning(name))
        return this.#start(job, guest, lock, "Final", onRecorded);
      lock?.release();
      if (guest === undefined || lock === undefined) return;
    }
  }

  /** The job's guest, if this node has its newest data. Replicating from any other node could overwrite newer data. */
  #sourceOf(job: ReplicationJob): Guest | undefined {
    const guest = this.#options.guest(job.spec.guestName);
    const { nodeName, lastNodeName, volumes = [] } = guest?.status ?? {};
    // A guest has no disks before its first start.
    return nodeName === this.#options.node && lastNodeName === nodeName && volumes.length > 0 ? guest : undefined;
  }

  #withPendingVolumes(): Sender[] {
    return this.#options.jobs().flatMap((job) => {
      const guest = job.spec.suspend || targetOf(job) === this.#options.node ? undefined : this.#sourceOf(job);
      return guest && pendingVolumes(guest).size > 0 && this.#isOurs(job) ? this.#senderOf(job, guest) : [];
    });
  }

  #senderOf(job: ReplicationJob, guest: Guest): Sender {
    const { node, volumes } = this.#options;
    return { job, guest, volumes: volumes(guest).filter(({ volume }) => nodeOfDisk(guest, volume) === node) };
  }

  /** Sends the first copy of a volume. The volume is not attached yet, so the guest is not quiesced. */
  async #sendFirst(sender: Sender, signal: AbortSignal): Promise<ReplicationResult> {
    const parts = await this.#options.parts(targetOf(sender.job), sender.guest);
    const request = { ...this.#requestOf(sender, { isFinalSync: false, skipsUnchanged: false }), skipsFreeze: true };
    return replicate(request, { ...parts, clock: this.#options.clock, record: async () => undefined }, signal);
  }

  #start(job: ReplicationJob, guest: Guest, lock: GuestLock, kind: TransferKind, onRecorded?: () => void) {
    const slot = this.#options.slots.tryTake(kind);
    const isFinalSync = kind === "Final";
    // Manual and cron-scheduled replication runs take a snapshot even of unchanged disks; retention relies on that.
    const skipsUnchanged =
      !isAskedFor(job) && (isFinalSync || job.spec.intervalSeconds !== undefined || !this.#isOnTime(job));
    this.#usedTimes.set(job.metadata.name, job.status?.nextSyncTime);
    const mode = { isFinalSync, skipsUnchanged, onRecorded };
    const run = (stop: AbortSignal) =>
      this.#run(job, guest, AbortSignal.any([lock.signal, stop]), mode).finally(lock.release);
    return this.#tasks.start(job.metadata.name, "", run).done.then(() => slot?.release());
  }

  /** Resolves when no replication run is in progress. Call it after aborting the signal passed to `tick`. */
  async idle(): Promise<void> {
    await this.#firstCopies.idle();
    await this.#tasks.idle();
  }

  /**
   * Performs one unscheduled replication run, as for a migration, without writing a ReplicationJob's status. If
   * `request.job` is a ReplicationJob's id, that job's snapshot retention applies.
   */
  async runNow(
    request: Omit<ReplicationRequest, "source" | "nodes" | "mayHave" | "jobs" | "retention">,
    guest: Guest,
    parts: Omit<ReplicationParts, "record">,
    signal?: AbortSignal,
  ): Promise<void> {
    const [job, ...twins] = this.#options
      .jobs()
      .filter(({ spec, status }) => spec.guestName === guest.metadata.name && status?.jobId === request.job);
    // Copies name their job by `status.jobId`, so a duplicate id makes their owner ambiguous.
    if (twins.length > 0) throw new QuorateError("JobIdNotUnique", sharedId(request.job));
    if (job !== undefined) await this.#firstCopies.cancelFor(job, request.volumes);
    const { jobs, ...scope } = this.#retentionScope(guest);
    const ofJob =
      job === undefined
        ? {}
        : {
            retention: retentionOf(job),
            settings: { ...job.spec, ...request.settings },
            ...(jobs === undefined ? {} : { jobs }),
          };
    const result = await replicate(
      { ...request, ...scope, ...ofJob },
      { ...parts, record: async () => undefined, clock: this.#options.clock },
      signal,
    );
    if (result.outcome === "Failed") throw new QuorateError(result, result.message);
  }

  /** For pruning: the nodes and ReplicationJobs that may still need this guest's snapshots. */
  #retentionScope(guest: Guest): Pick<ReplicationRequest, "source" | "nodes" | "mayHave" | "jobs"> {
    const jobs = this.#options.jobs().filter((job) => job.spec.guestName === guest.metadata.name);
    const ids = jobs.flatMap((job) => job.status?.jobId ?? []);
    return {
      source: this.#options.node,
      nodes: this.#options.nodes(),
      mayHave: nodesOf(jobs),
      // Pruning deletes the snapshots of any job that is missing from `jobs`, unless the list is omitted. Omit it while
      // a ReplicationJob has no id yet: a recreated job may regain its old id, and need its old snapshots.
      ...(ids.length === jobs.length ? { jobs: ids } : {}),
    };
  }

  /** Whether this node runs the job: it is the source, and the job is not deleted and has a unique `status.jobId`. */
  #isOurs(job: ReplicationJob): boolean {
    const { status, metadata } = job;
    return (
      status?.sourceNodeName === this.#options.node &&
      metadata.deletionTimestamp === undefined &&
      this.#hasUniqueId(job)
    );
  }

  /** Whether no other job of the guest has this `status.jobId`, by which snapshots and copies name their job. */
  #hasUniqueId({ status, spec, metadata }: ReplicationJob): boolean {
    if (status?.jobId === undefined) return false;
    return !this.#options
      .jobs()
      .some(
        (other) =>
          other.metadata.name !== metadata.name &&
          other.spec.guestName === spec.guestName &&
          other.status?.jobId === status.jobId,
      );
  }

  #isDue(job: ReplicationJob): boolean {
    if (job.status?.sourceNodeName !== this.#options.node || targetOf(job) === this.#options.node) return false;
    const isPaced = this.#firstCopies.isDue(job) || this.#intervals.isDue(job, this.#options.guest(job.spec.guestName));
    return (isPaced || (!this.#isOutdated(job) && (isAskedFor(job) || this.#isOnTime(job)))) && this.#isOurs(job);
  }

  /** Whether the job's `nextSyncTime` has been reached, and no run has started for it yet. */
  #isOnTime(job: ReplicationJob): boolean {
    const { status, spec } = job;
    if (spec.suspend || status?.nextSyncTime === undefined) return false;
    // Jobs with `intervalSeconds` use `nextSyncTime` only for retries. Their first replication run starts at once, even
    // if this host's clock is behind.
    if (spec.intervalSeconds !== undefined && !status.failCount) return status.lastAttemptTime === undefined;
    const next = Date.parse(status.nextSyncTime);
    if (next > this.#options.clock.wallMs()) return false;
    // Ignore a `status.lastAttemptTime` from a clock that was ahead: it would block the job until that time.
    if (findCondition(job, "Ready")?.reason === CLOCK_AHEAD)
      return this.#usedTimes.get(job.metadata.name) !== status.nextSyncTime;
    // If the last attempt began at or after `nextSyncTime`, the job has already run for that time.
    return status.lastAttemptTime === undefined || next > Date.parse(status.lastAttemptTime);
  }

  /** Whether the cached job's status predates its last replication run, so that it could wrongly look due. */
  #isOutdated({ metadata, status }: ReplicationJob): boolean {
    const ended = this.#ended.get(metadata.uid);
    if (ended === undefined) return false;
    const isShown = Date.parse(status?.lastAttemptTime ?? "") >= Date.parse(ended.startTime);
    if (!isShown && this.#options.clock.elapsedMs() < ended.until) return true;
    this.#ended.delete(metadata.uid);
    return false;
  }

  async #run(job: ReplicationJob, guest: Guest, signal: AbortSignal, mode: RunMode): Promise<void> {
    const { clock, log, namespace } = this.#options;
    const { name, uid } = job.metadata;
    const startedMs = clock.wallMs();
    const isAwaited = mode.isFinalSync || this.#firstCopies.isDue(job);
    const { volumes, notes } = this.#firstCopies.begins(this.#senderOf(job, guest), mode.isFinalSync);
    const begun = running(job, startedMs);
    const base = withVolumes(job, begun, volumes);
    // Write the status before sending, to acknowledge a user's request or to record the job's first attempt. Without
    // `status.lastAttemptTime`, deleting the job would leave its copies behind.
    const isAnnounced = base.observedRunNow !== job.status?.observedRunNow || job.status?.lastAttemptTime === undefined;
    const { isQuiet, survey } = this.#intervals.begins(job, guest, isAnnounced || isAwaited || base !== begun);
    if (isAnnounced) await this.#write(job, base);
    // Record in `status.copies` that some volumes are not replicated any more. Send even if this write fails.
    else if (base !== begun && !mode.isFinalSync) await this.#write(job, base).catch(() => undefined);
    const display = new ProgressReporter(clock, isAnnounced, (progress) =>
      this.#write(job, progress === undefined ? base : { ...base, progress }),
    );
    let written: AgentJobStatus | undefined;
    let result: ReplicationResult;
    try {
      const parts = await this.#options.parts(targetOf(job), guest);
      const request = this.#requestOf({ job, guest, volumes }, mode);
      await this.#firstCopies.cancelFor(job, volumes);
      result = await replicate(
        request,
        {
          ...parts,
          clock,
          survey,
          record: async (success, lines) => {
            await display.end();
            if (isQuiet && !display.wasShown) return;
            const status = succeeded(job, base, { startedMs, finishedMs: clock.wallMs() }, success);
            written = withLog(status, [...lines, ...notes]);
            await this.#write(job, written);
            mode.onRecorded?.();
          },
          onProgress: (progress) => display.sent(progress),
        },
        signal,
      );
      if (result.outcome === "Succeeded")
        this.#intervals.succeeded(job, result.bytes === 0 ? request.volumes : undefined);
    } catch (error) {
      const { reason, class: errorClass, message } = classify(error);
      const line = `${new Date(clock.wallMs()).toISOString()} failed: ${reason}: ${message}`;
      result = { outcome: "Failed", reason, class: errorClass, message, log: [line] };
    }
    await display.end();
    const run = { job: name, namespace, run: result.log };
    const reason = result.outcome === "Succeeded" ? "" : result.reason;
    runs.inc({ namespace, replicationjob: name, outcome: result.outcome, reason });
    if (result.outcome === "Succeeded") sentBytes.inc({ namespace, replicationjob: name }, result.bytes);
    if (result.outcome === "Succeeded" && written === undefined) return;
    this.#ended.set(uid, { startTime: rfc3339(startedMs), until: clock.elapsedMs() + UNWRITTEN_MS });
    let outcome = written ?? base;
    if (result.outcome === "Succeeded") {
      log.info({ ...run, bytes: result.bytes, snapshot: result.snapshot }, "replicated");
    } else {
      this.#intervals.failed(job);
      log.warn({ ...run, reason: result.reason }, result.message);
      outcome = failed(job, base, { startedMs, finishedMs: clock.wallMs() }, result);
    }
    outcome = withLog(outcome, [...result.log, ...notes]);
    // A successful run wrote the job's status before pruning. Write again only after a failure or new log lines.
    if (!isDeepStrictEqual(outcome, written)) await this.#write(job, outcome);
  }

  #requestOf(
    { job, guest, volumes }: Sender,
    { isFinalSync, skipsUnchanged }: Omit<RunMode, "onRecorded">,
  ): ReplicationRequest {
    const { bandwidth, intervalSeconds } = job.spec;
    return {
      job: job.status?.jobId ?? "",
      target: targetOf(job),
      volumes,
      ...(bandwidth === undefined || isFinalSync ? {} : { bytesPerSecond: bytesOf(bandwidth) }),
      retention: retentionOf(job),
      settings: job.spec,
      skipsUnchanged,
      skipsFreeze: intervalSeconds !== undefined && intervalSeconds < FREEZES_FROM_SECONDS,
      ...this.#retentionScope(guest),
    };
  }

  async #correct(job: ReplicationJob): Promise<void> {
    // Patch only an unchanged job: if its target node has changed again, the patch describes the wrong copy.
    const { resourceVersion } = job.metadata;
    await patchStatus(this.#options, REPLICATION_JOBS, job, correction(job), { resourceVersion });
  }

  async #write(job: ReplicationJob, status: AgentJobStatus): Promise<void> {
    await writeStatus(this.#options, REPLICATION_JOBS, job, status);
  }
}

function lockOf(job: ReplicationJob): LockRequest {
  return { operation: "Replication", name: job.metadata.name, target: targetOf(job) };
}

function isAskedFor({ spec, status }: ReplicationJob): boolean {
  return spec.runNow !== undefined && spec.runNow !== status?.observedRunNow;
}

function sharedId(id: string): string {
  return `two ReplicationJobs of the guest have the id ${id}, so it is not known whose copies are whose; delete one of them`;
}

export function retentionOf({ spec: { retention } }: { spec: Pick<ReplicationJob["spec"], "retention"> }): Retention {
  return {
    source: Math.max(1, retention.source.last),
    target: Math.max(1, retention.target.last),
    sourceGrid: retention.source.grid,
    targetGrid: retention.target.grid,
  };
}
