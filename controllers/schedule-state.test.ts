import assert from "node:assert/strict";
import { test } from "node:test";
import { scheduleState } from "./schedule-state.ts";

test("a schedule that never fires is a problem, but not one that has run for the last time", () => {
  const metadata = { name: "a", creationTimestamp: "2026-01-01T00:00:00Z" };
  const status = { lastScheduleTime: "2026-01-15T00:00:00Z" };
  const problemOf = (spec) => scheduleState({ metadata, spec, status }, Date.parse("2026-06-01")).problem;
  for (const schedule of ["02-30 03:00", "2025-01-15"]) assert.match(problemOf({ schedule }), /never fires/);
  for (const schedule of ["2026-01-15", "02-29"]) assert.equal(problemOf({ schedule }), undefined);
  assert.equal(problemOf({ schedule: "02-30", suspend: true }), undefined);
});

test("a policy that was created or last ran while the clock was ahead runs at once, and then on schedule", () => {
  const [now, ahead] = ["2026-06-01T12:30:00Z", "2026-07-01T00:00:00Z"];
  for (const [creationTimestamp, status] of [
    ["2026-01-01T00:00:00Z", { lastScheduleTime: ahead }],
    [ahead, { lastScheduleTime: ahead }],
    [ahead, {}],
  ]) {
    const policy = { metadata: { name: "a", creationTimestamp }, spec: { schedule: "hourly" }, status };
    const { times } = scheduleState(policy, Date.parse(now));
    assert.deepEqual(times, { lastScheduleTime: now, nextScheduleTime: "2026-06-01T13:00:00Z" });
    assert.equal(scheduleState({ ...policy, status: times }, Date.parse(now) + 60_000).dueMs, undefined);
  }
});
