/**
 * Computes when each ReplicationJob runs next, or why it is skipped. Pure. All times are Unix times in seconds. A wrong
 * clock affects only the schedule, never the safety of data.
 */
import { SHOWN_EVERY_SECONDS } from "../../crds/index.ts";
import { backoffMs } from "../../lib/backoff.ts";
import { classOf } from "../../lib/errors.ts";
import type { Schedule } from "../../lib/schedule/index.ts";
import { nextRun } from "../../lib/schedule/index.ts";

export interface Job {
  id: string;
  /** The guest's vmid and node. Undefined if the Guest does not exist. */
  guest: { id: number; node: string } | undefined;
  target: string;
  schedule: Schedule;
  timeZone: string;
  /** A fixed interval between runs, which overrides `schedule`. */
  intervalSeconds?: number | undefined;
  isSynchronous?: boolean;
  suspended: boolean;
  /** The job is being deleted, so it is due at once, even if it is suspended or its target is offline. */
  removing: boolean;
  /** When the last replication run began, whether or not it succeeded; 0 if there was none. */
  lastAttemptTime: number;
  /** The number of consecutive failed replication runs. */
  failCount: number;
  /** The reason for which the last replication run failed, such as ConnectionLost. */
  failure?: string | undefined;
  /** The source node of the last failed replication run. */
  failedOn?: string | undefined;
  /** When the target's agent last became ready. */
  targetSince?: number;
}

export type SkipReason = "GuestNotFound" | "TargetIsSource" | "Suspended" | "TargetOffline" | "NeverFires";

export type Plan = { runAt: number } | { skip: SkipReason };

/** A due time in the distant past, so that a deleted job's copies are removed before any scheduled replication run. */
const AT_ONCE = 1;

/**
 * When the job runs next. The schedule counts from the last attempt, so missed runs collapse into one. After a failure,
 * `retryAt` replaces the schedule, provided that the target is online.
 */
export function planJob(job: Job, online: (node: string) => boolean): Plan {
  if (job.guest === undefined) return { skip: "GuestNotFound" };
  if (job.removing) return { runAt: AT_ONCE };
  if (job.suspended) return { skip: "Suspended" };
  if (job.target === job.guest.node) return { skip: "TargetIsSource" };
  if (job.failCount > 0) {
    const latest = job.lastAttemptTime + Math.max(SHOWN_EVERY_SECONDS, job.intervalSeconds ?? Infinity);
    // Retry soon if the guest changed nodes since the failed run: the new source may work, and has unreplicated writes.
    const hasMoved = (job.failedOn ?? job.guest.node) !== job.guest.node;
    const runAt = hasMoved ? job.lastAttemptTime + QUICK_SECONDS : Math.min(retryAt(job), latest);
    return online(job.target) ? { runAt } : { skip: "TargetOffline" };
  }
  if (job.intervalSeconds !== undefined) return { runAt: job.lastAttemptTime + job.intervalSeconds };
  const runAt = nextRun(job.schedule, job.lastAttemptTime, job.timeZone);
  return runAt === undefined ? { skip: "NeverFires" } : { runAt };
}

/** Replication failures that usually clear within seconds: the target's agent was busy, or its watch cache lagged. */
const TRANSIENT = new Set([
  "TargetNotReady",
  "GuestNotFound",
  "NotOwner",
  "NotAMember",
  "NotAllowed",
  "RanHereLast",
  "GuestRuns",
  "OutOfTouch",
  "NoAuthority",
  "Locked",
  "Aborted",
]);
/** Transient failures that are not retried early, because each attempt can stall the guest or its pool. */
const COSTLY = new Set(["CommandTimeout", "NotResumed", "SnapshotsTooSlow"]);
/** The longest retry delay of a synchronous job. Short, because its guest may be paused until replication succeeds. */
const SYNCHRONOUS_SECONDS = 15;
const QUICK_TRIES = 6;
const QUICK_SECONDS = 5;
/** How long the target's agent may need to accept replication transfers after it comes back online. */
const SETTLES_SECONDS = 30;

/**
 * When to retry a failed job: at once if the target has just returned, within seconds after a transient failure, and
 * after 5 to 30 minutes if the failure needs a repair.
 */
function retryAt({ lastAttemptTime, failCount, failure = "", targetSince = -Infinity, isSynchronous }: Job): number {
  if (lastAttemptTime < targetSince) return Math.min(targetSince, lastAttemptTime + retryDelaySeconds(failCount));
  const isPassing = TRANSIENT.has(failure);
  const longest = isSynchronous ? SYNCHRONOUS_SECONDS : retryDelaySeconds(failCount);
  // Only a retry shows that an outage has ended.
  const isOutage = failure === "StorageMissing" || (classOf(failure) === "transient" && !COSTLY.has(failure));
  if (!isPassing && !isOutage && !isSynchronous) return lastAttemptTime + longest;
  const doubled = backoffMs(failCount, { baseMs: QUICK_SECONDS * 1000, maxMs: Infinity }) / 1000;
  const grown = isPassing && failCount <= QUICK_TRIES ? QUICK_SECONDS * failCount : doubled;
  // An outage of the target node inflates the retry backoff, so cap it at how long that node has been back online.
  const backFor = lastAttemptTime - targetSince;
  const sinceReturn = backFor < SETTLES_SECONDS ? QUICK_SECONDS : backFor;
  return lastAttemptTime + Math.min(grown, sinceReturn, longest);
}

export function retryDelaySeconds(failCount: number): number {
  return failCount <= 3 ? failCount * 300 : 1800;
}
