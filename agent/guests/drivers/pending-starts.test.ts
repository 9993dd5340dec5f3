import assert from "node:assert/strict";
import { test } from "node:test";
import { type Guest, type GuestStatus, ROUTINE_WAIT_MS } from "../../../crds/index.ts";
import { PendingStarts } from "./pending-starts.ts";

const guest = (status: GuestStatus) => ({ metadata: { name: "web" }, status }) as Guest;
const status = (state: string, reason = state, more = {}) =>
  ({ state, conditions: [{ type: "Ready", reason }], ...more }) as GuestStatus;

test("the states on the way to a start are reported only when they last", () => {
  const pending = new PendingStarts();
  assert.equal(pending.defers(guest({}), status("Stopped"), 0), true);
  assert.equal(pending.defers(guest({}), status("Starting"), ROUTINE_WAIT_MS - 1), true);
  assert.equal(pending.defers(guest({}), status("Starting"), ROUTINE_WAIT_MS), false);
});

test("a run, its end, its number and a problem are reported at once", () => {
  for (const [before, after] of [
    [status("Stopped"), status("Running")],
    [status("Running"), status("Stopped")],
    [status("Stopping"), status("Stopped")],
    [status("Stopped"), status("Unknown")],
    [status("Stopped"), status("Stopped", "Stopped", { run: { number: 2 } })],
    [status("Stopped"), status("Stopped", "ImageNotReady")],
  ] as const)
    assert.equal(new PendingStarts().defers(guest(before), after, 0), false, JSON.stringify(after));
});
