/** True in `make test-long`. A file that asks must be in a topic of e2e/test/topics.ts. `if (LONG) test(…)` keeps a test out of `make test`. */
export const LONG = process.env.QUORATE_LONG === "1";
