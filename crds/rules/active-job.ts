/** Which ReplicationJobs run. */
import type { ReplicationJob } from "../types.ts";

/**
 * Whether the controllers marked the job as a duplicate, which neither runs nor counts as a copy. Duplicates are
 * possible because a job can be named <guest>.<node> or <guest>-<node>.
 */
export function isDuplicateJob({ status }: ReplicationJob): boolean {
  return status?.conditions?.some(({ type, reason }) => type === "Ready" && reason === "DuplicateJob") ?? false;
}

/** The job keeps its copy up to date. */
export function isActiveJob(job: ReplicationJob): boolean {
  return !job.spec.suspend && keepsCopy(job);
}

/** Whether the job counts as one of its guest's copies, even while it is suspended. */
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
