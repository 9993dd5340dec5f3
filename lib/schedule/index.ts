/** Parses schedules in a subset of systemd's calendar event syntax, and computes when they fire. Pure. */

export { jobScheduleProblem, longestPause, nextRun } from "./calendar.ts";
export { parseSchedule, type Schedule } from "./calendar-grammar.ts";
export { dueAfter } from "./due.ts";
