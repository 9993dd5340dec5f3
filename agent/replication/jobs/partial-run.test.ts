import assert from "node:assert/strict";
import { test } from "node:test";
import { withoutPartialRun } from "./partial-run.ts";
import { planVolume } from "./planner.ts";

const snapshots = (volume, orders) =>
  orders.map((order) => ({ name: `s${order}`, id: `${volume}${order}`, order, job: "100-2", holds: 0 }));
const disk = (volume, orders, more = {}) => ({
  id: { vmid: 100, volume },
  exists: true,
  versions: snapshots(volume, orders),
  ...more,
});
const failedOver = (volume, orders, more = {}) => disk(volume, orders, { tookOverAt: 3, ...more });
const plans = (here, there) =>
  withoutPartialRun(here, there).map((source, i) => {
    const { base, beyond } = planVolume(source, there[i]);
    return `${base.name} ${beyond}`;
  });

const FORMER = [disk("root", [1, 2]), disk("data", [1, 2])];
const DATA = failedOver("data", [1, 3]);

test("a former source keeps all volumes if its last run reached only one", () => {
  assert.deepEqual(plans([failedOver("root", [1, 2, 3]), DATA], FORMER), ["s1 Keep", "s1 Keep"]);
  const bookmarked = failedOver("root", [1, 3], { cursors: snapshots("root", [2]) });
  assert.deepEqual(plans([bookmarked, DATA], FORMER), ["s1 Keep", "s1 Keep"]);
});

test("the partial run stays the base of a volume that has no earlier one", () => {
  assert.deepEqual(plans([failedOver("root", [2, 3]), DATA], FORMER), ["s2 KeepIfWritten", "s1 Keep"]);
});

test("a complete run stays the base, and so does a partial run to a copy", () => {
  const whole = [failedOver("root", [1, 2, 3]), failedOver("data", [1, 2, 3])];
  assert.deepEqual(plans(whole, FORMER), ["s2 KeepIfWritten", "s2 KeepIfWritten"]);
  const copies = [disk("root", [1, 2], { replicaOf: "100-2" }), disk("data", [1], { replicaOf: "100-2" })];
  assert.deepEqual(plans(whole, copies), ["s2 Nothing", "s1 Nothing"]);
});
