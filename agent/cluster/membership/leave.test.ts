import assert from "node:assert/strict";
import { test } from "node:test";
import type { ClusterNode } from "../../../crds/index.ts";
import { mustLeave } from "./leave.ts";

const deleted = { metadata: { name: "n1", deletionTimestamp: "2026-11-21T01:00:00Z" }, spec: {} } as ClusterNode;
const there = { metadata: { name: "n1" }, spec: {} } as ClusterNode;

test("a host leaves when its node alone is deleted, and the members do not know it any more", () => {
  assert.equal(mustLeave(deleted, there, false), true);
  assert.equal(mustLeave(there, there, false), false);
  assert.equal(mustLeave(deleted, there, true), false, "not before the others have let go");
});

test("a detached host leaves", () => {
  const detached = { ...there, spec: { ...there.spec, detach: { confirm: "n1" } } };
  assert.deepEqual(
    [true, false].map((admitted) => mustLeave(detached, there, admitted)),
    [false, true],
  );
});

test("a node deleted with its Cluster or namespace does not leave, in any order of deletion", () => {
  // What the caches may show while a namespace ends: the ConfigMap is there, or gone; so are Cluster and node.
  for (const node of [there, deleted])
    for (const cluster of [undefined, deleted])
      for (const admitted of [undefined, true, false]) assert.equal(mustLeave(node, cluster, admitted), false);
  for (const node of [there, deleted])
    assert.equal(mustLeave(node, there, undefined), false, "the ConfigMap went first");
});
