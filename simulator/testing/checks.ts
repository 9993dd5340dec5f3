import assert from "node:assert/strict";
import type { SimEvent } from "../recorder.ts";
import type { Check } from "../scenario.ts";

/** Asserts that the events fulfil one of a scenario's `checks`. @param recoveryBound in seconds */
export function verify(check: Check, events: readonly SimEvent[], recoveryBound = 0): void {
  const end = check.within === undefined ? check.before : (check.after ?? 0) + recoveryBound;
  const seen = events
    .filter((event) => Object.entries(check.match).every(([key, value]) => event[key] === value))
    .map((event) => event.t);
  const found = seen.filter((t) => t >= (check.after ?? 0) && t <= (end ?? Number.POSITIVE_INFINITY));
  const message = `${JSON.stringify(check)}: found ${found.length}; such events came at ${seen.slice(0, 8).join(", ") || "no time"}`;
  if (check.count === undefined) assert.ok(found.length > 0, message);
  else assert.equal(found.length, check.count, message);
}
