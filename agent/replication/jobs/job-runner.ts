import {
  CLOCK_AHEAD,
  findCondition,
  type Guest,
  jobsByGuest,
  pendingVolumes,
  REPLICATION_JOBS,
  type ReplicationJob,
  SHOWN_EVERY_SECONDS,
} from "../../../crds/index.ts";
import { classify } from "../../../lib/errors.ts";
import { gauge, TaskRunner } from "../../../lib/kube/index.ts";
import { RecentMap } from "../../../lib/recent-map.ts";
import {
  type GuestLock,
  type LockRequest,
  patchStatus,
  type TransferKind,
  type TransferSlots,
} from "../../runtime/index.ts";
import { FirstCopies, type Sender } from "./first-copies.ts";
import { IntervalScheduler } from "./interval-scheduler.ts";
import { JobExecutor, type JobExecutorOptions } from "./job-executor.ts";
import { correction, describesOtherTarget, targetOf } from "./job-status.ts";
import { Removals } from "./removal.ts";

export interface JobRunnerOptions extends JobExecutorOptions {
  readonly slots: TransferSlots;
  /** Whether the guest's due jobs must wait. A final sync does not. */
  readonly isHeld?: (guest: string) => boolean;
}

const queued = gauge(
  "quorate_replication_queued_runs",
  "Jobs of this node that are due, and wait for other runs to end.",
  ["namespace"],
);

/** How long after a `tick` queued jobs may start. Ticks need quorum, so this halts the queue when quorum is lost. */
const TICK_HOLDS_MS = 2_000;

/** Runs the replication jobs of this node's guests, on schedule or on a user's request. */
export class JobRunner {
  readonly #options: JobRunnerOptions;
  /** Allows each job one task at a time: a replication run, or the removal of its copies. */
  readonly #tasks: TaskRunner;
  /** The `nextSyncTime` that each job had when its last run started on this node, by job name. */
  readonly #usedTimes = new RecentMap<string, string | undefined>();
  readonly #intervals: IntervalScheduler;
  readonly #executor: JobExecutor;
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
    this.#firstCopies = new FirstCopies(options, (sender, signal) => this.#executor.sendFirst(sender, signal));
    this.#executor = new JobExecutor(options, this.#intervals, this.#firstCopies);
    this.#removals = new Removals(
      options,
      (job, status) => this.#executor.write(job, status),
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
      const { name, deletionTimestamp } = job.metadata;
      if (deletionTimestamp !== undefined) this.#wrapUp(job);
      else if (this.#tasks.isRunning(name)) continue;
      else if (describesOtherTarget(job) && this.#isOurs(job)) this.#tasks.start(name, "", () => this.#correct(job));
      else if (this.#isDue(job) && !this.#options.isHeld?.(job.spec.guestName)) due.push(job);
    }
    const waiting = this.#startInOrder(due, signal);
    queued.set({ namespace: this.#options.namespace }, waiting);
    this.#waiting = waiting === 0 ? undefined : { signal, at };
  }

  /** Cancels a deleted job's run. Once that has ended, removes its copies. */
  #wrapUp(job: ReplicationJob): void {
    const { name } = job.metadata;
    const isRunning = this.#tasks.isRunning(name);
    void this.#tasks.cancel(name);
    const removal = !isRunning && this.#hasUniqueId(job) ? this.#removals.due(job) : undefined;
    if (removal !== undefined) this.#tasks.start(name, "", removal);
  }

  /** @returns how many of the jobs wait for a transfer slot */
  #startInOrder(due: ReplicationJob[], signal: AbortSignal): number {
    const { locks, slots } = this.#options;
    let waiting = 0;
    // Manually requested runs come first, because a user is waiting.
    const dueSince = (job: ReplicationJob) => (isAskedFor(job) ? 0 : this.#intervals.dueSince(job));
    for (const job of due.sort((a, b) => dueSince(a) - dueSince(b))) {
      const guest = this.#sourceOf(job);
      const kind = job.status?.lastSyncTime === undefined ? "Full" : "Incremental";
      const isFree = slots.isFree(kind, targetOf(job));
      const lock = guest && isFree ? locks.tryAcquire(job.spec.guestName, lockOf(job), signal) : undefined;
      if (guest && lock) void this.#start(job, guest, lock, kind);
      if (!isFree) waiting += 1;
    }
    return waiting;
  }

  /** Starts the jobs that `maxParallelRuns` held back as soon as a transfer ends, rather than at the next `tick`. */
  #startQueued(): void {
    const { signal, at = Number.NEGATIVE_INFINITY } = this.#waiting ?? {};
    if (signal?.aborted === false && this.#options.clock.elapsedMs() - at < TICK_HOLDS_MS) this.tick(signal, at);
  }

  /**
   * Sends the last writes of a guest that has just stopped here. Cancels the job's current run, unless that is a final
   * sync too, and ignores its bandwidth limit. Resolves when the outcome is in the job's status.
   * @param onRecorded called once the target has all data and the job's status shows it
   */
  async runFinalSync(job: ReplicationJob, signal: AbortSignal, onRecorded?: () => void): Promise<void> {
    const { name } = job.metadata;
    while (!signal.aborted && this.#isOurs(job)) {
      // Wait for another final sync: its caller would take a cancelled run for complete, and let the host go.
      if (this.#tasks.get(name)?.fingerprint !== "Final") await this.#tasks.cancel(name);
      const lock = await this.#options.locks.acquire(job.spec.guestName, lockOf(job), signal).catch(classify);
      if (!("release" in lock)) {
        // Another operation can also abort the wait for the lock.
        if (lock.reason === "Aborted") continue;
        return;
      }
      const guest = this.#sourceOf(job);
      if (guest === undefined) return lock.release();
      if (this.#tasks.isRunning(name)) {
        lock.release();
        continue;
      }
      await this.#start(job, guest, lock, "Final", onRecorded);
      // Repeat a run that another operation aborted, because the host may power off before the next is due.
      if (!lock.signal.aborted) return;
    }
  }

  /** The job's guest, if this node has its newest data. Replicating from any other node could overwrite newer data. */
  #sourceOf(job: ReplicationJob): Guest | undefined {
    const guest = this.#options.guest(job.spec.guestName);
    const { nodeName, lastNodeName, volumes = [] } = guest?.status ?? {};
    // `status.volumes` is empty until the guest's disks are created, so there is nothing to replicate before then.
    return nodeName === this.#options.node && lastNodeName === nodeName && volumes.length > 0 ? guest : undefined;
  }

  #withPendingVolumes(): Sender[] {
    return this.#options.jobs().flatMap((job) => {
      if (job.status?.sourceNodeName !== this.#options.node) return [];
      const guest = job.spec.suspend || targetOf(job) === this.#options.node ? undefined : this.#sourceOf(job);
      return guest && pendingVolumes(guest).size > 0 && this.#isOurs(job) ? this.#executor.senderOf(job, guest) : [];
    });
  }

  #start(job: ReplicationJob, guest: Guest, lock: GuestLock, kind: TransferKind, onRecorded?: () => void) {
    const slot = this.#options.slots.tryTake(kind, targetOf(job));
    const isFinalSync = kind === "Final";
    // Manual and cron-scheduled replication runs take a snapshot even of unchanged disks; retention relies on that.
    const skipsUnchanged =
      !isAskedFor(job) && (isFinalSync || job.spec.intervalSeconds !== undefined || !this.#isOnTime(job));
    this.#usedTimes.set(job.metadata.name, job.status?.nextSyncTime);
    const mode = { isFinalSync, skipsUnchanged, onRecorded };
    const run = (stop: AbortSignal) =>
      this.#executor.run(job, guest, AbortSignal.any([lock.signal, stop]), mode).finally(lock.release);
    return this.#tasks.start(job.metadata.name, isFinalSync ? kind : "", run).done.then(() => slot?.release());
  }

  /** Resolves when no replication run is in progress. Call it after aborting the signal passed to `tick`. */
  async idle(): Promise<void> {
    await this.#firstCopies.idle();
    await this.#tasks.idle();
  }

  requestRun(job: ReplicationJob): void {
    this.#intervals.request(job);
  }

  runNow(...run: Parameters<JobExecutor["runNow"]>): Promise<void> {
    return this.#executor.runNow(...run);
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
    const ofGuest = jobsByGuest(this.#options.jobs()).get(spec.guestName) ?? [];
    return !ofGuest.some((other) => other.metadata.name !== metadata.name && other.status?.jobId === status.jobId);
  }

  #isDue(job: ReplicationJob): boolean {
    if (job.status?.sourceNodeName !== this.#options.node || targetOf(job) === this.#options.node) return false;
    const isPaced = this.#firstCopies.isDue(job) || this.#intervals.isDue(job, this.#options.guest(job.spec.guestName));
    return (
      (isPaced || (!this.#executor.isOutdated(job) && (isAskedFor(job) || this.#isOnTime(job)))) && this.#isOurs(job)
    );
  }

  /** Whether the job's `nextSyncTime` has been reached, and no run has started for it yet. */
  #isOnTime(job: ReplicationJob): boolean {
    const { status, spec } = job;
    if (spec.suspend || status?.nextSyncTime === undefined) return false;
    const next = Date.parse(status.nextSyncTime);
    if (spec.intervalSeconds !== undefined && !status.failCount) {
      if (status.lastAttemptTime === undefined) return true;
      // The job has its own timer, unless the controller has brought a run forward, to replace a lost copy.
      const seconds = (next - Date.parse(status.lastAttemptTime)) / 1000;
      if (seconds < SHOWN_EVERY_SECONDS || seconds >= spec.intervalSeconds) return false;
    }
    if (next > this.#options.clock.wallMs()) return false;
    // Ignore a `status.lastAttemptTime` from a clock that was ahead: it would block the job until that time.
    if (findCondition(job, "Ready")?.reason === CLOCK_AHEAD)
      return this.#usedTimes.get(job.metadata.name) !== status.nextSyncTime;
    // If the last attempt began at or after `nextSyncTime`, the job has already run for that time.
    return status.lastAttemptTime === undefined || next > Date.parse(status.lastAttemptTime);
  }

  async #correct(job: ReplicationJob): Promise<void> {
    // Make the status patch conditional: it would be wrong if the job's target node has changed since the read.
    const { resourceVersion } = job.metadata;
    await patchStatus(this.#options, REPLICATION_JOBS, job, correction(job), { resourceVersion });
  }
}

function lockOf(job: ReplicationJob): LockRequest {
  return { operation: "Replication", name: job.metadata.name, target: targetOf(job) };
}

function isAskedFor({ spec, status }: ReplicationJob): boolean {
  return spec.runNow !== undefined && spec.runNow !== status?.observedRunNow;
}
