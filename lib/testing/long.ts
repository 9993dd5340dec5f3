/**
 * True in `make test-long`. `if (LONG)` keeps a long test, or an assertion on elapsed time, out of `make test`. A file
 * that uses it must be in a topic of e2e/test/topics.ts.
 */
export const LONG = process.env.QUORATE_LONG === "1";

/** A count or duration for a long test: `full` with `QUORATE_FULL=1`, else `usual`, which suits a run of all topics. */
export function sized(usual: number, full: number): number {
  return process.env.QUORATE_FULL === "1" ? full : usual;
}
