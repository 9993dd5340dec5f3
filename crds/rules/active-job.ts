/** Which ReplicationJobs run. */
import type { ReplicationJob } from "../types.ts";

/**
 * A job is named <guest>.<node> or <guest>-<node>, so two can exist for one guest and target. The controllers have
 * found that the other one does the work. This one must not count as a copy, or be chosen for a run.
 */
export function isDuplicateJob({ status }: ReplicationJob): boolean {
  return status?.conditions?.some(({ type, reason }) => type === "Ready" && reason === "DuplicateJob") ?? false;
}

/** The job keeps its copy up to date. */
export function isActiveJob(job: ReplicationJob): boolean {
  return !job.spec.suspend && job.metadata.deletionTimestamp === undefined && !isDuplicateJob(job);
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
