/** Computes when the next scheduled snapshot, backup or FailoverTest is due. Pure. */
import { classify } from "../errors.ts";
import { nextRun } from "./calendar.ts";
import { parseSchedule } from "./calendar-grammar.ts";

/**
 * When the schedule first fires after `lastMs`, in Unix milliseconds, or `Infinity` for never. A time in the past means
 * that one run is due, however many were missed.
 */
export function dueAfter(
  { schedule: text, timeZone = "UTC" }: { readonly schedule: string; readonly timeZone?: string | undefined },
  lastMs: number,
): { readonly dueMs: number } | { readonly problem: string } {
  try {
    const schedule = parseSchedule(text);
    if (schedule.seconds.length > 1)
      return { problem: `schedule ${JSON.stringify(text)} fires more often than once a minute; leave the seconds out` };
    return { dueMs: (nextRun(schedule, lastMs / 1000, timeZone) ?? Infinity) * 1000 };
  } catch (error) {
    return { problem: classify(error).message };
  }
}
