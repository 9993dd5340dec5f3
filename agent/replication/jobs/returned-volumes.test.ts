import assert from "node:assert/strict";
import { test } from "node:test";
import { ownerId } from "../../storage/drivers/index.ts";
import { outsideLastRun } from "./returned-volumes.ts";

const snapshot = (sequence, volumes) => ({
  name: `s${sequence}`,
  job: "100-2",
  stamp: { run: 1, sequence, sessionId: "s", volumes },
});
const copy = (volume, ...later) => ({ id: { volume }, replicaOf: "100-2", versions: [snapshot(1, 2), ...later] });

test("a volume is outside a run that was complete without it", () => {
  assert.deepEqual(outsideLastRun([copy("root", snapshot(2, 1)), copy("data")]), ["data"]);
  const copies = [copy("root", snapshot(2, 2)), copy("data")];
  assert.deepEqual(outsideLastRun(copies, [...copies, copy("removed", snapshot(2, 2))]), ["data"]);
});

test("an interrupted run leaves no volume out, also during a storage move", () => {
  const copies = [copy("root", snapshot(2, 2)), copy("data")];
  assert.deepEqual(outsideLastRun(copies), []);
  for (const moved of ["root", "data"])
    assert.deepEqual(outsideLastRun(copies, [...copies, copy(moved, snapshot(2, 2))]), []);
});

test("a GuestSnapshot that arrives ahead of its run brings no volume in", () => {
  const carried = { ...snapshot(3), job: ownerId(100, "user") };
  assert.deepEqual(outsideLastRun([copy("root", snapshot(2, 1), carried), copy("data", carried)]), ["data"]);
});

test("a first copy with the name of an interrupted run does not complete it", () => {
  const copies = [copy("root", snapshot(2, 2)), copy("data")];
  assert.deepEqual(outsideLastRun(copies, [...copies, copy("new", snapshot(2, 1))]), []);
});

test("a later run with all volumes ends the exception", () => {
  assert.deepEqual(outsideLastRun([copy("root", snapshot(2, 1), snapshot(3, 2)), copy("data", snapshot(3, 2))]), []);
});
