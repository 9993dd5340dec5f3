import assert from "node:assert/strict";
import { test } from "node:test";
import { RecoveryPointCause } from "../../../crds/index.ts";
import { inExcess } from "./expiry.ts";

/** Of a pool of 1000 bytes. */
function excess(recoveryPoints: Record<string, [days: number, bytes: number, isExempt?: boolean]>) {
  const weighed = Object.entries(recoveryPoints).map(([name, [days, bytes, isExempt = false]]) => ({
    name,
    keptAt: -days * 86_400_000,
    bytes,
    cause: "Replaced",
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
  assert.deepEqual(excess({ future: [-30, 60], recent: [1, 60] }), { future: "TooLarge" });
});

const LIMITS = { maxAgeDays: 14, maxPoolPercent: 10 };
const point = (cause, days, bytes, more = {}) => ({ name: cause, cause, keptAt: -days * 86_400_000, bytes, ...more });
const among = (points, limits = LIMITS) => Object.fromEntries(inExcess(points, limits, 1000, 0));

test("by default, only what a user replaced or what has a successor expires", () => {
  const causes = [...RecoveryPointCause, "OfALaterRelease"];
  for (const [days, bytes, excess] of [
    [400, 1, "TooOld"],
    [1, 900, "TooLarge"],
  ]) {
    const all = (more) => among(causes.map((cause) => point(cause, days, bytes, more)));
    assert.deepEqual(all({}), { Replaced: excess, Inspected: excess });
    assert.deepEqual(all({ hasSuccessor: true }), { Replaced: excess, Inspected: excess, Moved: excess });
  }
});

test("lost writes expire by their own age limit, and never for space", () => {
  const points = [point("NodeLost", 28, 5), point("NewerCopy", 29, 5), point("CopyChanged", 0, 900)];
  const moved = point("Moved", 1, 98, { hasSuccessor: true });
  assert.deepEqual(among([...points, moved], { ...LIMITS, lostWritesMaxAgeDays: 30 }), { NewerCopy: "TooOld" });
});
