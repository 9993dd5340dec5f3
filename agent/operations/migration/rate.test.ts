import assert from "node:assert/strict";
import { test } from "node:test";
import { type RateSample, rateOf, withSample } from "./rate.ts";

const rateAfter = (everyMs: number, totals: readonly number[]) =>
  rateOf(totals.map((bytes, n) => ({ atMs: n * everyMs, bytes })).reduce<readonly RateSample[]>(withSample, []));

test("a migration's rate survives the pause between disks and memory, and falls to zero in a stall", () => {
  assert.equal(rateAfter(100, [0, 1e7, 2e7]), undefined);
  assert.equal(rateAfter(1_000, [0, 1e8, 2e8, 3e8, 3e8 + 60_000]), 75_015_000);
  assert.equal(rateAfter(1_000, [0, ...Array<number>(11).fill(1e8)]), 0);
});
