import { isDeepStrictEqual } from "node:util";
import {
  bytesOf,
  type Guest,
  nodeOfDisk,
  pendingVolumes,
  REPLICATION_JOBS,
  type ReplicationJob,
} from "../../../crds/index.ts";
import { classify, QuorateError } from "../../../lib/errors.ts";
import { backoffMs, type KubeClient, objectCounter, rfc3339 } from "../../../lib/kube/index.ts";
import { RecentMap } from "../../../lib/recent-map.ts";
import { patchStatus, writeStatus } from "../../runtime/index.ts";
import type { Retention } from "./cleanup-plan.ts";
import type { FirstCopies, Sender } from "./first-copies.ts";
import { FreezeBudget } from "./freeze-budget.ts";
import type { IntervalScheduler } from "./interval-scheduler.ts";
import {
  type AgentJobStatus,
  failed,
  nodesOf,
  ownedBefore,
  running,
  succeeded,
  targetOf,
  withLog,
  withVolumes,
} from "./job-status.ts";
import { ProgressReporter } from "./progress-reporter.ts";
import type { RemovalOptions } from "./removal.ts";
import type { ReplicationParts, ReplicationRequest, ReplicationResult } from "./request.ts";
import { replicate } from "./run.ts";
import type { ReplicationTarget } from "./target.ts";

export interface JobExecutorOptions extends RemovalOptions {
  readonly client: KubeClient;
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

const runs = objectCounter("quorate_replication_runs_total", "Runs of the jobs that send from this node.", [
  "namespace",
  "replicationjob",
  "outcome",
  "reason",
]);
const sentBytes = objectCounter(
  "quorate_replication_sent_bytes_total",
  "Bytes that good runs have sent from this node.",
  ["namespace", "replicationjob"],
);

interface RunMode {
  /** Whether the replication run sends the last writes of a guest that has just stopped on this node. */
  readonly isFinalSync: boolean;
  readonly skipsUnchanged: boolean;
  readonly onRecorded: (() => void) | undefined;
}

/** Jobs with a shorter interval than this do not freeze the guest's file systems. */
export const FREEZES_FROM_SECONDS = 60;
/** The delay before a job runs again if the outcome of its last run never appears in its status. */
const UNWRITTEN = { baseMs: 30_000, maxMs: 300_000 };

interface EndedRun {
  readonly startTime: string;
  readonly endedMs: number;
  /** How many runs in a row the job's status does not show, including this one. */
  readonly unwritten: number;
}

/** Performs the replication runs that `JobRunner` starts, and records their outcome in the job's status. */
export class JobExecutor {
  readonly #options: JobExecutorOptions;
  readonly #intervals: IntervalScheduler;
  readonly #firstCopies: FirstCopies;
  readonly #freezes: FreezeBudget;
  /**
   * Each job's last finished replication run, by job uid. The job does not start again until the watch cache shows that
   * run or a backoff has passed, because its stale status could make it appear due.
   */
  readonly #ended = new RecentMap<string | undefined, EndedRun>();

  constructor(options: JobExecutorOptions, intervals: IntervalScheduler, firstCopies: FirstCopies) {
    this.#options = options;
    this.#intervals = intervals;
    this.#firstCopies = firstCopies;
    this.#freezes = new FreezeBudget(options.clock);
  }

  /** Whether the cached job's status predates its last replication run, so that it could wrongly look due. */
  isOutdated({ metadata, status }: ReplicationJob): boolean {
    const ended = this.#ended.get(metadata.uid);
    if (ended === undefined) return false;
    const isShown = Date.parse(status?.lastAttemptTime ?? "") >= Date.parse(ended.startTime);
    if (isShown) this.#ended.delete(metadata.uid);
    return !isShown && this.#options.clock.elapsedMs() - ended.endedMs < backoffMs(ended.unwritten, UNWRITTEN);
  }

  async run(job: ReplicationJob, guest: Guest, signal: AbortSignal, mode: RunMode): Promise<void> {
    const { clock } = this.#options;
    const startedMs = clock.wallMs();
    const isAwaited = mode.isFinalSync || this.#firstCopies.isDue(job);
    const { volumes, notes } = this.#firstCopies.begins(this.senderOf(job, guest), mode.isFinalSync);
    const begun = running(job, startedMs);
    const base = withVolumes(job, begun, volumes);
    // Whether to write the job's status before sending data. That acknowledges a user's request for a run. It also
    // records the job's first attempt, without which deleting the job would not remove its copies.
    const isAnnounced = base.observedRunNow !== job.status?.observedRunNow || job.status?.lastAttemptTime === undefined;
    const isUrgent = isAnnounced || isAwaited || base !== begun;
    const { isRoutine, isQuiet, survey } = this.#intervals.begins(job, guest, isUrgent);
    if (isAnnounced) await this.write(job, base);
    // Drop the volumes that this run omits from `status.copies`. A failed status write must not prevent the run.
    else if (base !== begun && !mode.isFinalSync) await this.write(job, base).catch(() => undefined);
    const display = new ProgressReporter(clock, isAnnounced, (progress) =>
      this.write(job, progress === undefined ? base : { ...base, progress }),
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
          ...(isRoutine && { quiesce: this.#freezes.limit(guest.metadata.name, parts.quiesce) }),
          clock,
          survey,
          record: async (success, lines) => {
            await display.end();
            if (isQuiet && !display.wasShown) return;
            const status = succeeded(job, base, { startedMs, finishedMs: clock.wallMs() }, success);
            written = withLog(status, [...lines, ...notes]);
            await this.write(job, written);
            mode.onRecorded?.();
          },
          onProgress: (progress) => display.sent(progress),
        },
        signal,
      );
      if (result.outcome === "Succeeded")
        this.#intervals.succeeded(job, result.bytes === 0 ? request.volumes : undefined);
    } catch (error) {
      result = failureOf(error, clock.wallMs());
    }
    await display.end();
    countRun(this.#options.namespace, job.metadata.name, result);
    const status = result.outcome === "Succeeded" ? written : base;
    if (status === undefined) return;
    const ended = this.#end(job, startedMs, result, status);
    const outcome = withLog(ended, [...result.log, ...notes]);
    if (!isDeepStrictEqual(outcome, written)) await this.write(job, outcome);
  }

  /** Remembers and logs the end of a run that the job's status is to show. @returns `status` with any failure */
  #end(job: ReplicationJob, startedMs: number, result: ReplicationResult, status: AgentJobStatus): AgentJobStatus {
    const { clock, log, namespace } = this.#options;
    const { name, uid } = job.metadata;
    const unwritten = (this.#ended.get(uid)?.unwritten ?? 0) + 1;
    this.#ended.set(uid, { startTime: rfc3339(startedMs), endedMs: clock.elapsedMs(), unwritten });
    const run = { job: name, namespace, run: result.log };
    if (result.outcome === "Succeeded") {
      log.info({ ...run, bytes: result.bytes, snapshot: result.snapshot }, "replicated");
      return status;
    }
    this.#intervals.failed(job);
    log.warn({ ...run, reason: result.reason }, result.message);
    return failed(job, status, { startedMs, finishedMs: clock.wallMs() }, result);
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
      inUse: this.#inUse(guest),
      ...this.#retentionScope(guest),
    };
  }

  /** Sends the first copy of a volume. The volume is not attached yet, so the guest is not quiesced. */
  async sendFirst(sender: Sender, signal: AbortSignal): Promise<ReplicationResult> {
    const parts = await this.#options.parts(targetOf(sender.job), sender.guest);
    const request = { ...this.#requestOf(sender, { isFinalSync: false, skipsUnchanged: false }), skipsFreeze: true };
    return replicate(request, { ...parts, clock: this.#options.clock, record: async () => undefined }, signal);
  }

  /**
   * Performs one unscheduled replication run, as for a migration, without recording its outcome. If `request.job` is a
   * ReplicationJob's id, that job's snapshot retention applies, and removed volumes leave its `status.copies`.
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
    // Refuse ReplicationJobs with the same `status.jobId`: each would mistake the other's copies for its own.
    if (twins.length > 0) throw new QuorateError("JobIdNotUnique", sharedId(request.job));
    if (job !== undefined) {
      await this.#firstCopies.cancelFor(job, request.volumes);
      const before = ownedBefore(job);
      const status = withVolumes(job, before, this.#options.volumes(guest));
      if (status !== before) await this.write(job, status);
    }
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
      { ...request, ...scope, ...ofJob, inUse: this.#inUse(guest) },
      { ...parts, record: async () => undefined, clock: this.#options.clock },
      signal,
    );
    if (result.outcome === "Failed") throw new QuorateError(result, result.message);
  }

  #inUse(guest: Guest): string[] {
    const pending = pendingVolumes(guest);
    return this.#volumesHere(guest).flatMap(({ volume }) => (pending.has(volume) ? [] : volume));
  }

  #volumesHere(guest: Guest): Sender["volumes"] {
    return this.#options.volumes(guest).filter(({ volume }) => nodeOfDisk(guest, volume) === this.#options.node);
  }

  /** For pruning: the nodes and ReplicationJobs that may still need this guest's snapshots. */
  #retentionScope(guest: Guest): Pick<ReplicationRequest, "source" | "nodes" | "mayHave" | "jobs"> {
    const jobs = this.#options.jobs().filter((job) => job.spec.guestName === guest.metadata.name);
    const ids = jobs.flatMap((job) => job.status?.jobId ?? []);
    return {
      source: this.#options.node,
      nodes: this.#options.nodes(),
      mayHave: nodesOf(jobs),
      // List the guest's job ids, so that deleted jobs' snapshots are pruned. Omit the list while a job has no id yet:
      // it may be a recreated job, which regains its old id and needs those snapshots.
      ...(ids.length === jobs.length ? { jobs: ids } : {}),
    };
  }

  async write(job: ReplicationJob, status: AgentJobStatus): Promise<void> {
    const written = await writeStatus(this.#options, REPLICATION_JOBS, job, status);
    // An apply cannot remove the progress of a former source that died during its run.
    if (status.progress === undefined && written.status?.progress !== undefined)
      await patchStatus(this.#options, REPLICATION_JOBS, job, { progress: null });
  }

  senderOf(job: ReplicationJob, guest: Guest): Sender {
    return { job, guest, volumes: this.#volumesHere(guest) };
  }
}

function failureOf(error: unknown, wallMs: number): ReplicationResult {
  const { reason, class: errorClass, message } = classify(error);
  const line = `${new Date(wallMs).toISOString()} failed: ${reason}: ${message}`;
  return { outcome: "Failed", reason, class: errorClass, message, log: [line] };
}

function countRun(namespace: string, name: string, result: ReplicationResult): void {
  const reason = result.outcome === "Succeeded" ? "" : result.reason;
  runs.inc({ namespace, replicationjob: name, outcome: result.outcome, reason });
  if (result.outcome === "Succeeded") sentBytes.inc({ namespace, replicationjob: name }, result.bytes);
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
