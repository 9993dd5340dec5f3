import assert from "node:assert/strict";
import { test } from "node:test";
import type { Guest, GuestStatus } from "../../../crds/index.ts";
import { beginsHalt, type GuestFacts, guestFindings, newFault } from "./conditions.ts";
import { unitEnabled } from "./unit-faults.ts";

test("a fault is reported once, and an enabled or exited unit keeps the reason of its state", () => {
  let guest = { metadata: { name: "web" }, spec: {}, status: {} } as Guest;
  const told = (state: GuestFacts["state"], fault?: GuestFacts["fault"]) => {
    const conditions = guestFindings(guest, { node: "n1", state, fault });
    const status = { lastNodeName: "n1", conditions } as GuestStatus;
    const event = newFault(guest, status);
    guest = { ...guest, status };
    return [conditions[0]?.reason, event?.reason];
  };
  const panic = { reason: "Panicked", message: "its kernel panicked" };
  assert.deepEqual(told("Running", panic), ["Panicked", "Panicked"]);
  assert.deepEqual(told("Stopped", panic), ["Panicked", undefined]);
  assert.deepEqual(told("Running", unitEnabled("web.service")), ["Running", "UnitEnabled"]);
  assert.deepEqual(told("Running", unitEnabled("web.service")), ["Running", undefined]);
  assert.deepEqual(told("Stopped", { reason: "UnitFailed", message: "it ended" }), ["Stopped", undefined]);
});

test("a halt is a transition of Ready also after a failed probe, and only once", () => {
  const begins = ([state, reason], now) =>
    beginsHalt({ status: { state, conditions: [{ type: "Ready", reason }] } }, now[0], {
      type: "Ready",
      reason: now[1],
    });
  const [unready, paused, stopped] = [
    ["Running", "ProbeFailed"],
    ["Running", "NoSpace"],
    ["Stopped", "Stopped"],
  ];
  assert.deepEqual([begins(unready, stopped), begins(unready, paused)], [true, true]);
  assert.deepEqual([begins(paused, stopped), begins(unready, unready)], [false, false]);
});

test("a volume or card that waits for a restart names hotPlug, if that is off", () => {
  const namesIt = (field, machine) => {
    const facts = { node: "n1", state: "Running", details: { pendingChanges: [field] } };
    return guestFindings({ spec: { machine } }, facts)[1].message.includes("machine.hotPlug: Enabled");
  };
  const qemu = { driver: "QEMU" };
  assert.ok(namesIt("volumes", qemu) && namesIt("machine.networks", qemu));
  assert.ok(!namesIt("resources.memory", qemu));
  for (const machine of [{ ...qemu, hotPlug: "Enabled" }, { driver: "Libvirt" }, undefined])
    assert.ok(!namesIt("volumes", machine));
});
