import assert from "node:assert/strict";
import { test } from "node:test";
import { inExcess } from "./expiry.ts";

/** Of a pool of 1000 bytes. */
function excess(recoveryPoints: Record<string, [days: number, bytes: number, isExempt?: boolean]>) {
  const weighed = Object.entries(recoveryPoints).map(([name, [days, bytes, isExempt = false]]) => ({
    name,
    keptAt: -days * 86_400_000,
    bytes,
    isExempt,
  }));
  return Object.fromEntries(inExcess(weighed, { maxAgeDays: 14, maxPoolPercent: 10 }, 1000, 0));
}

test("the warning comes a day before the age is reached", () => {
  assert.deepEqual(excess({ a: [12.9, 1], b: [13, 1], c: [400, 1, true], future: [-400, 1] }), { b: "TooOld" });
});

test("the oldest expire until the rest fit, ignoring those that are exempt or could never fit", () => {
  assert.deepEqual(excess({ a: [3, 10], b: [2, 50], c: [1, 50] }), { a: "TooLarge" });
  assert.deepEqual(excess({ a: [3, 50], b: [2, 90, true], c: [1, 101] }), { c: "TooLarge" });
});
