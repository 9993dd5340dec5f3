/** Which ReplicationJobs run. */
import type { ReplicationJob } from "../types.ts";

/**
 * Whether the controllers marked the job as a second one for the same guest and target, which never runs. Such
 * duplicates are possible because a job can be named <guest>.<node> or <guest>-<node>.
 */
export function isDuplicateJob({ status }: ReplicationJob): boolean {
  return status?.conditions?.some(({ type, reason }) => type === "Ready" && reason === "DuplicateJob") ?? false;
}

/** Whether the job replicates: it is not suspended, being deleted, or a duplicate of another job. */
export function isActiveJob(job: ReplicationJob): boolean {
  return !job.spec.suspend && keepsCopy(job);
}

/** Whether the job's copy counts toward its guest's redundancy. That includes suspended jobs. */
export function keepsCopy(job: ReplicationJob): boolean {
  return job.metadata.deletionTimestamp === undefined && !isDuplicateJob(job);
}

/** The other job for the same guest and target. */
export function twinOf(
  { metadata, spec }: ReplicationJob,
  jobs: readonly ReplicationJob[],
): ReplicationJob | undefined {
  return jobs.find(
    (other) =>
      other.spec.guestName === spec.guestName &&
      other.spec.targetNodeName === spec.targetNodeName &&
      other.metadata.name !== metadata.name,
  );
}
