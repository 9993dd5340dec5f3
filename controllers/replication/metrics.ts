import { isInFuture, type ReplicationJob, syncCondition } from "../../crds/index.ts";
import type { Clock } from "../../lib/clock.ts";
import { gauge } from "../../lib/kube/index.ts";
import { lateFrom } from "./lateness.ts";

export interface ShownJobs {
  readonly jobs: () => readonly ReplicationJob[];
  readonly clock: Pick<Clock, "wallMs">;
}

let shown: ShownJobs | undefined;

/** Exports metrics on the copies of all ReplicationJobs, until the returned function is called. For the leader only. */
export function showCopies(jobs: ShownJobs): () => void {
  shown = jobs;
  return () => {
    if (shown === jobs) shown = undefined;
  };
}

/** Caches, for each version of a ReplicationJob, the time at which its copy becomes overdue. */
const late = new WeakMap<ReplicationJob, { readonly from: number | undefined }>();

function lateSeconds(job: ReplicationJob, nowSeconds: number): number | undefined {
  const known = late.getOrInsertComputed(job, () => ({ from: lateFrom(job, nowSeconds * 1000) }));
  return known.from === undefined ? undefined : Math.max(0, nowSeconds - known.from);
}

/** Builds a collector that sets a gauge for each job, and skips jobs for which `read` returns undefined. */
function ofJobs(read: (job: ReplicationJob, nowSeconds: number) => number | undefined) {
  return (metric: ReturnType<typeof gauge<"namespace" | "replicationjob">>) => {
    metric.reset();
    const now = (shown?.clock.wallMs() ?? 0) / 1000;
    for (const job of shown?.jobs() ?? []) {
      const value = read(job, now);
      const { namespace = "", name: replicationjob } = job.metadata;
      if (value !== undefined) metric.set({ namespace, replicationjob }, value);
    }
  };
}

const LABELS = ["namespace", "replicationjob"] as const;

gauge(
  "quorate_replication_copy_age_seconds",
  "Age of the data that the target of a job has.",
  LABELS,
  ofJobs(({ status }, now) =>
    status?.lastSyncTime === undefined || isInFuture(status.lastSyncTime, now * 1000)
      ? undefined
      : Math.max(0, now - Date.parse(status.lastSyncTime) / 1000),
  ),
);
gauge(
  "quorate_replication_late_seconds",
  "For how long a newer copy should have been on the target.",
  LABELS,
  ofJobs(lateSeconds),
);
gauge(
  "quorate_replication_in_sync",
  "For synchronous jobs: 1 while a failover to the target would lose nothing, otherwise 0.",
  LABELS,
  ofJobs((job) => {
    const condition = syncCondition(job);
    return condition && Number(condition.status === "True");
  }),
);
gauge(
  "quorate_replication_failed_runs",
  "Failed runs of a job since its last good one.",
  LABELS,
  ofJobs(({ status }) => (status?.lastAttemptTime === undefined ? undefined : (status.failCount ?? 0))),
);
gauge(
  "quorate_replication_next_run_timestamp_seconds",
  "When the next run of a job is due.",
  LABELS,
  ofJobs(({ status }) => (status?.nextSyncTime === undefined ? undefined : Date.parse(status.nextSyncTime) / 1000)),
);
