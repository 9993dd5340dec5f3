/**
 * Jobs of one schedule would all begin in the same second, on all hosts at once. So each begins somewhat later than its
 * schedule says, always by the same delay: the distance between two runs stays as long as the schedule has it. Pure.
 */
import { createHash } from "node:crypto";
import type { Schedule } from "../../lib/schedule/index.ts";
import { nextRun } from "../../lib/schedule/index.ts";

/** No job waits for longer, however rarely it runs. */
export const LONGEST_DELAY_SECONDS = 300;

export interface SpreadJob {
  /** Decides which part of the room the job waits for. */
  readonly name: string;
  readonly schedule: Schedule;
  readonly timeZone: string;
}

/**
 * For how many seconds the job waits at this time of its schedule: less than half of the time until the next one, and
 * less than five minutes.
 * @param runAt a time at which the schedule fires, in seconds since the epoch
 */
export function delayOf({ name, schedule, timeZone }: SpreadJob, runAt: number): number {
  const next = nextRun(schedule, runAt, timeZone) ?? Number.POSITIVE_INFINITY;
  const window = Math.min(LONGEST_DELAY_SECONDS, (next - runAt) / 2);
  return Math.floor(shareOf(name) * window);
}

/** From 0 to below 1, evenly over all names. */
function shareOf(name: string): number {
  return createHash("sha256").update(name).digest().readUInt32BE() / 2 ** 32;
}
