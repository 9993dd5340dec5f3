/**
 * When each replication job runs next, and why one does not. Pure: all times are seconds since the epoch, given by the
 * caller. Wall-clock time decides here because schedules are about wall clocks; nothing that guards data depends on it.
 */
import { SHOWN_EVERY_SECONDS } from "../../crds/index.ts";
import { backoffMs } from "../../lib/backoff.ts";
import type { Schedule } from "../../lib/schedule/index.ts";
import { nextRun } from "../../lib/schedule/index.ts";

export interface Job {
  id: string;
  /** Undefined: no such guest. */
  guest: { id: number; node: string } | undefined;
  target: string;
  schedule: Schedule;
  timeZone: string;
  /** In place of the schedule. */
  intervalSeconds?: number | undefined;
  isSynchronous?: boolean;
  suspended: boolean;
  /** The job is being removed: it runs once more at once, wherever its target is. */
  removing: boolean;
  /** Start of the last run, good or bad; 0 for none. */
  lastAttemptTime: number;
  /** Failed runs since the last good one. */
  failCount: number;
  /** Why the last run failed. */
  failure?: string | undefined;
  /** Since when the agent of the target is there. */
  targetSince?: number;
}

export type SkipReason = "GuestNotFound" | "TargetIsSource" | "Suspended" | "TargetOffline" | "NeverFires";

export type Plan = { runAt: number } | { skip: SkipReason };

/** A removal runs before everything that waits for a time. */
const AT_ONCE = 1;

/**
 * When the job runs next. Missed runs are one: the schedule counts from the last try. After a failure the schedule is
 * suspended; the job is tried again after 5, 10, 15 and then every 30 minutes, as long as the target is online.
 */
export function planJob(job: Job, online: (node: string) => boolean): Plan {
  if (job.guest === undefined) return { skip: "GuestNotFound" };
  if (job.removing) return { runAt: AT_ONCE };
  if (job.suspended) return { skip: "Suspended" };
  if (job.target === job.guest.node) return { skip: "TargetIsSource" };
  if (job.failCount > 0) {
    const latest = job.lastAttemptTime + Math.max(SHOWN_EVERY_SECONDS, job.intervalSeconds ?? Infinity);
    return online(job.target) ? { runAt: Math.min(retryAt(job), latest) } : { skip: "TargetOffline" };
  }
  if (job.intervalSeconds !== undefined) return { runAt: job.lastAttemptTime + job.intervalSeconds };
  const runAt = nextRun(job.schedule, job.lastAttemptTime, job.timeZone);
  return runAt === undefined ? { skip: "NeverFires" } : { runAt };
}

/** The target did not know yet what the source knows, or was busy for a moment. */
const TRANSIENT = new Set([
  "TargetNotReady",
  "GuestNotFound",
  "NotOwner",
  "NotAMember",
  "RanHereLast",
  "GuestRuns",
  "OutOfTouch",
  "NoAuthority",
  "Locked",
  "Aborted",
]);
/** Nothing tells when a link or a pool is back, or an agent that was away for seconds. */
const ABSENT = new Set(["NetworkUnreachable", "ConnectionLost", "StorageMissing"]);
/** A synchronous job joins only after a good run, and its guest may be paused until then. */
const SYNCHRONOUS_SECONDS = 15;
const QUICK_TRIES = 6;
const QUICK_SECONDS = 5;
/** An agent that is back may need so long until it receives. */
const SETTLES_SECONDS = 30;

/**
 * The long pauses are for what somebody has to repair. A target that is back is tried at once, and what passes by
 * itself within seconds.
 */
function retryAt({ lastAttemptTime, failCount, failure = "", targetSince = -Infinity, isSynchronous }: Job): number {
  if (lastAttemptTime < targetSince) return Math.min(targetSince, lastAttemptTime + retryDelaySeconds(failCount));
  const isPassing = TRANSIENT.has(failure);
  const longest = isSynchronous ? SYNCHRONOUS_SECONDS : retryDelaySeconds(failCount);
  if (!isPassing && !ABSENT.has(failure) && !isSynchronous) return lastAttemptTime + longest;
  const doubled = backoffMs(failCount, { baseMs: QUICK_SECONDS * 1000, maxMs: Infinity }) / 1000;
  const grown = isPassing && failCount <= QUICK_TRIES ? QUICK_SECONDS * failCount : doubled;
  // Failures from before the target's return say nothing about it now. So no pause is longer than it has been back.
  const backFor = lastAttemptTime - targetSince;
  const sinceReturn = backFor < SETTLES_SECONDS ? QUICK_SECONDS : backFor;
  return lastAttemptTime + Math.min(grown, sinceReturn, longest);
}

export function retryDelaySeconds(failCount: number): number {
  return failCount <= 3 ? failCount * 300 : 1800;
}
