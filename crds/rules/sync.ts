/** What agents, controllers and the plugin share about synchronous replication (docs/internals/sync-protocol.md). */
import type { Cluster, Condition, DiskReport, Guest, ReplicationJob, SyncRecord } from "../types.ts";
import { isActiveJob } from "./active-job.ts";
import { volumesOf } from "./guest-disks.ts";
import { byAge } from "./the-cluster.ts";

export const IN_SYNC = "InSync";

/**
 * Annotation of a ClusterNode: the ID of a synchronous copy that its agent should discard. A user sets it when a
 * failover is stuck because the agent cannot convert that copy into the guest's disks.
 */
export const DISCARD_SYNC_COPY_ANNOTATION = "quorate.dev/discard-sync-copy";

/** Reasons of the condition InSync that other components act on. */
export const SYNC_REASONS = {
  /** The target does not report its synchronous copy as in sync, as after a reboot. The source sets up a new one. */
  unconfirmed: "TargetUnconfirmed",
  /** The guest has stopped, and an asynchronous replication run has sent all its writes. */
  complete: "CopyComplete",
  /** A guest can have only one synchronous ReplicationJob, and an older job has that role. */
  secondary: "OtherJobSynchronous",
} as const;

/**
 * Returns `Guest.status.synchronous` if it describes the guest's current run and node, and is not OutOfSync. The field
 * can be left over from an earlier run.
 */
export function syncInForce(guest: Guest | undefined): SyncRecord | undefined {
  const { synchronous: record, run, reservedRun = 0, startTime, lastNodeName } = guest?.status ?? {};
  if (record === undefined || record.state === "OutOfSync") return undefined;
  const isSameRun = run?.startTime === startTime && record.run === run?.number && record.reservedRun === reservedRun;
  return isSameRun && record.sourceNodeName === lastNodeName ? record : undefined;
}

/** Whether the data are those at the end of a synchronous session, rather than a snapshot from within it. */
export function isSealed(data: Pick<DiskReport, "sessionId" | "includedSessionIds"> | undefined): boolean {
  return data?.sessionId !== undefined && data.includedSessionIds?.includes(data.sessionId) === true;
}

/** How far the time of sealed data can lag behind their last write. It is that of the target's last trusted read. */
const SEALED_LAG_MS = 65_000;

/** Whether a snapshot is older than the sealed data of a synchronous session, whatever their sequences. */
export function precedesSealed(snapshot: Partial<DiskReport> = {}, sealed: Partial<DiskReport> = {}): boolean {
  const { sessionId, includedSessionIds, run, final, dataTime = "" } = snapshot;
  if (!isSealed(sealed) || final) return false;
  // The sequence of clones that 0.2.0 made comes from a clock, and can exceed that of the next session.
  if (isSealed(snapshot))
    return (
      sessionId !== sealed.sessionId &&
      run === sealed.run &&
      sealed.includedSessionIds?.includes(sessionId ?? "") === true
    );
  if (sessionId ?? includedSessionIds) return sessionId === sealed.sessionId;
  // An interrupted transfer leaves no stamp, and 0.1.0 stored none, even on a later snapshot.
  if (run === undefined) return Date.parse(dataTime) <= Date.parse(sealed.dataTime ?? "") + SEALED_LAG_MS;
  // The stamps that 0.2.0 stored name no sessions.
  return run === sealed.run && Date.parse(dataTime) <= Date.parse(sealed.dataTime ?? "");
}

/** The guest's only synchronous job: the oldest active one with that mode, preferring those that have a target. */
export function syncJobOf(guest: string, jobs: readonly ReplicationJob[]): ReplicationJob | undefined {
  const active = syncJobsOf(guest, jobs);
  return active.find((job) => idleOn(job) === undefined) ?? active[0];
}

function syncJobsOf(guest: string, jobs: readonly ReplicationJob[]): ReplicationJob[] {
  const asks = (job: ReplicationJob) => job.spec.mode === "Synchronous" && job.spec.guestName === guest;
  return jobs.filter((job) => asks(job) && isActiveJob(job)).sort(byAge);
}

/** The job's target, if the guest is on it and the controller has found no node to reverse the job to. */
function idleOn({ status }: ReplicationJob): string | undefined {
  return status?.sourceNodeName === status?.targetNodeName ? status?.sourceNodeName : undefined;
}

/**
 * Whether the guest may run only while its synchronous target receives its writes (`onTargetFailure: Pause`).
 * @param guest only its name if the Guest is deleted
 * @param inRun `Next` ignores what made `Pause` lapse in the current run
 */
export function pausesWithoutTarget(
  guest: Guest | string,
  jobs: readonly ReplicationJob[],
  cluster: Pick<Cluster, "spec"> | undefined,
  inRun: "Current" | "Next" = "Current",
): boolean {
  const name = typeof guest === "string" ? guest : guest.metadata.name;
  if (syncJobOf(name, jobs)?.spec.onTargetFailure !== "Pause") return false;
  // A process outlives its Guest, and the spec of one that is not yet adopted may not describe it.
  if (typeof guest === "string" || guest.status?.nodeName === undefined) return true;
  if (!canBeSynchronous(guest, cluster)) return false;
  if (inRun === "Next") return true;
  const { lastNodeName = "", run, synchronous: record } = guest.status;
  // The jobs' statuses follow a move one by one.
  if (syncJobsOf(name, jobs).every((job) => idleOn(job) === lastNodeName)) return false;
  return !(record?.reason === "NotSupported" && record.sourceNodeName === lastNodeName && record.run === run?.number);
}

/** Why such a guest cannot change its node or storage while it runs. */
export const WOULD_WRITE_ALONE =
  "the guest would write without its synchronous copy; to allow that, set onTargetFailure: Continue on its ReplicationJob or policy";

/** A ReplicationJob's condition InSync. Undefined if it is suspended, or the guest has an older synchronous job. */
export function syncCondition({ spec, status }: ReplicationJob): Condition | undefined {
  const found = status?.conditions?.find(({ type }) => type === IN_SYNC);
  return spec.suspend || found?.reason === SYNC_REASONS.secondary ? undefined : found;
}

export function canBeSynchronous(guest: Guest, cluster: Pick<Cluster, "spec"> | undefined): boolean {
  if (whyNotSynchronous(guest) !== undefined) return false;
  const typeOf = (storage: string) => cluster?.spec.storages?.find(({ name }) => name === storage)?.type;
  return volumesOf(guest).some(({ replicate, storageName }) => replicate && typeOf(storageName) !== "Directory");
}

/** Why this kind of guest is only replicated asynchronously. */
export function whyNotSynchronous({ spec }: Pick<Guest, "spec">): string | undefined {
  if (spec.machine === undefined) return "only machines are replicated synchronously, not containers or services";
  if (spec.machine.driver === "Libvirt") return "libvirt controls the disks of this machine; use the driver QEMU";
  return undefined;
}
