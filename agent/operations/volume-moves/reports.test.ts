import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualClock } from "../../../lib/kube/testing/index.ts";
import { MoveReports } from "./reports.ts";

test("a move that is reverted during its switch stays listed until that has ended", () => {
  const move = { name: "root", sourceStorageName: "old", targetStorageName: "new" };
  const guestOn = (wanted, present) => ({
    metadata: { name: "web1" },
    spec: { volumes: [{ name: "root", storageName: wanted }] },
    status: {
      volumes: [{ name: "root", storageName: present }],
      volumeMoves: [{ ...move, phase: "Replicating" }],
      conditions: [{ type: "VolumesMoved", status: "False" }],
    },
  });
  const reports = new MoveReports(new ManualClock());
  const listed = (wanted, present) => reports.of(guestOn(wanted, present)).volumeMoves;
  reports.progress("web1", "root", { phase: "Replicating" });
  assert.deepEqual(listed("old", "old"), []);
  reports.progress("web1", "root", { phase: "Switching" });
  assert.deepEqual(listed("old", "old"), [{ ...move, phase: "Switching" }]);
  assert.deepEqual(listed("new", "new"), []);
  reports.ended("web1");
  assert.deepEqual(listed("old", "old"), []);
});
