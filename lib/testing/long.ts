/**
 * True in `make test-long`. `if (LONG)` keeps a long test, or an upper bound of real time, out of `make test`. A file
 * that asks must be in a topic of e2e/test/topics.ts.
 */
export const LONG = process.env.QUORATE_LONG === "1";

/** A count or duration in a long test. The usual one fits a run of all topics; `QUORATE_FULL=1` selects the other. */
export function sized(usual: number, full: number): number {
  return process.env.QUORATE_FULL === "1" ? full : usual;
}
