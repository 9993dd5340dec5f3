import assert from "node:assert/strict";
import { test } from "node:test";
import { conflictOf } from "./conflicts.ts";

const hosts = (n1 = {}) => new Map(Object.entries({ n1, n2: {} }));
const cluster = (ready: string, config?: object) => ({
  metadata: { name: "lab" },
  status: { config, conditions: [{ type: "Ready", status: ready }] },
});

test("an interrupted init is completed, but no host is added to a cluster that has formed", () => {
  assert.equal(conflictOf("lab", hosts(), undefined, []), undefined);
  assert.equal(conflictOf("lab", hosts(), cluster("False"), ["n1"]), undefined);
  const degraded = cluster("False", { version: 1 });
  assert.equal(conflictOf("lab", hosts({ clusterName: "lab" }), degraded, ["n1", "n2"]), undefined);
  assert.match(conflictOf("lab", hosts(), degraded, ["n1"]), /has a Cluster already/);
  assert.match(conflictOf("lab", hosts(), cluster("True"), ["n1", "n2"]), /has a Cluster already, and it is ready/);
});

test("hosts whose cluster has lost its objects get no new ones", () => {
  assert.match(conflictOf("lab", hosts({ clusterName: "prod" }), undefined, []), /^n1 .* "prod".*restore/);
});
