/**
 * True in `make test-long`. `if (LONG)` keeps a long test, or an upper bound of real time, out of `make test`. A file
 * that asks must be in a topic of e2e/test/topics.ts.
 */
export const LONG = process.env.QUORATE_LONG === "1";
