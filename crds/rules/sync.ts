/** What agents, controllers and the plugin share about synchronous replication (docs/internals/sync-protocol.md). */
import type { Condition, Guest, ReplicationJob, SyncRecord } from "../types.ts";
import { isActiveJob } from "./active-job.ts";
import { byAge } from "./the-cluster.ts";

export const IN_SYNC = "InSync";

/** Annotation of a ClusterNode: the sync session whose clones may be discarded if promoting them has failed. */
export const DISCARD_SYNC_COPY_ANNOTATION = "quorate.dev/discard-sync-copy";

/** Reasons of the condition InSync that other components act on. */
export const SYNC_REASONS = {
  /** The target does not confirm the session on record, so the source begins another. */
  unconfirmed: "TargetUnconfirmed",
  /** The guest has ended, and an ordinary run has sent everything. No session is needed. */
  complete: "CopyComplete",
  /** Another job is the guest's synchronous one. */
  secondary: "OtherJobSynchronous",
} as const;

/**
 * The guest's synchronous replication record, if it is still valid. Any start, live migration or takeover invalidates
 * it, even by an older agent that ignores the record.
 */
export function syncInForce(guest: Guest | undefined): SyncRecord | undefined {
  const { synchronous: record, run, reservedRun = 0, startTime, lastNodeName } = guest?.status ?? {};
  if (record === undefined || record.state === "OutOfSync") return undefined;
  const isSameRun = run?.startTime === startTime && record.run === run?.number && record.reservedRun === reservedRun;
  return isSameRun && record.sourceNodeName === lastNodeName ? record : undefined;
}

/** The guest's only synchronous job: the oldest active one with that mode. */
export function syncJobOf(guest: string, jobs: readonly ReplicationJob[]): ReplicationJob | undefined {
  const asks = (job: ReplicationJob) => job.spec.mode === "Synchronous" && job.spec.guestName === guest;
  return jobs.filter((job) => asks(job) && isActiveJob(job)).sort(byAge)[0];
}

/** The job's condition InSync, if the job is meant to be in sync. */
export function syncCondition({ spec, status }: ReplicationJob): Condition | undefined {
  const found = status?.conditions?.find(({ type }) => type === IN_SYNC);
  return spec.suspend || found?.reason === SYNC_REASONS.secondary ? undefined : found;
}

/** Why this kind of guest is only replicated asynchronously. */
export function whyNotSynchronous({ spec }: Pick<Guest, "spec">): string | undefined {
  if (spec.machine === undefined) return "only machines are replicated synchronously, not containers or services";
  if (spec.machine.driver === "Libvirt") return "libvirt controls the disks of this machine; use the driver QEMU";
  return undefined;
}
