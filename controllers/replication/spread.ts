/**
 * Staggers ReplicationJobs that share a schedule. A job's delay comes from a hash of its name, so the interval between
 * its runs stays as scheduled. Pure.
 */
import { createHash } from "node:crypto";
import type { Schedule } from "../../lib/schedule/index.ts";
import { nextRun } from "../../lib/schedule/index.ts";

/** The longest that a scheduled replication run is delayed so that jobs do not all start at once. */
export const LONGEST_DELAY_SECONDS = 300;

export interface SpreadJob {
  /** The job's name. Its hash determines how long after the scheduled time the job's replication runs start. */
  readonly name: string;
  readonly schedule: Schedule;
  readonly timeZone: string;
}

/**
 * The seconds by which a job's scheduled run is delayed, so that jobs do not all start at once. Less than half the time
 * to the next run, and less than five minutes.
 * @param runAt the scheduled time, in seconds since the epoch
 */
export function delayOf({ name, schedule, timeZone }: SpreadJob, runAt: number): number {
  const next = nextRun(schedule, runAt, timeZone) ?? Number.POSITIVE_INFINITY;
  const window = Math.min(LONGEST_DELAY_SECONDS, (next - runAt) / 2);
  return Math.floor(shareOf(name) * window);
}

/** Hashes a name to a uniformly distributed number in [0, 1). */
function shareOf(name: string): number {
  return createHash("sha256").update(name).digest().readUInt32BE() / 2 ** 32;
}
