import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { ClusterNode } from "../../crds/index.ts";
import { fc } from "../../lib/testing/properties.ts";
import { type NodeIdsInput, nodeIdsOf } from "./node-ids.ts";

const node = (
  name: string,
  requested?: number,
  has?: number,
  creationTimestamp = "2026-01-01T00:00:00Z",
): ClusterNode =>
  ({
    metadata: { name, creationTimestamp },
    spec: requested === undefined ? {} : { nodeId: requested },
    status: has === undefined ? {} : { nodeId: has },
  }) as ClusterNode;
const ids = (nodes: readonly ClusterNode[], more: Partial<NodeIdsInput> = {}) => {
  const given = nodeIdsOf({ nodes, running: new Map(), former: [], awaitsHosts: false, ...more });
  return { ...Object.fromEntries(given.ids), problems: given.problems.map(({ reason, node }) => `${node} ${reason}`) };
};

describe("the id of a node", () => {
  it("is the smallest that none ever had, in order of age, then of name", () => {
    const nodes = [node("b"), node("a"), node("old", undefined, undefined, "2025-01-01T00:00:00Z"), node("c", 4)];
    const former = [{ name: "gone", nodeId: 2 }];
    assert.deepEqual(ids(nodes, { former }), { c: 4, old: 1, a: 3, b: 5, problems: [] });
  });

  it("is the one that it runs with, whatever its object says", () => {
    const running = new Map([["a", 3]]);
    assert.deepEqual(ids([node("a", 7, 9), node("b", undefined, 3)], { running }), { a: 3, b: 1, problems: [] });
  });

  it("stays the one in its status, and is the one that it asks for when it has none", () => {
    assert.deepEqual(ids([node("a", undefined, 5), node("b", 2)]), { a: 5, b: 2, problems: [] });
  });

  it("that left is given to a node of the same name, when that asks for it, and to no other", () => {
    const former = [{ name: "a", nodeId: 1 }];
    assert.deepEqual(ids([node("a", 1)], { former }), { a: 1, problems: [] });
    assert.deepEqual(ids([node("a")], { former }), { a: 2, problems: [] }, "it may be another host");
    assert.deepEqual(ids([node("b", 1)], { former }), { problems: ["b DuplicateNodeId"] });
  });

  it("is not given while a host that has not reported may run this cluster", () => {
    assert.deepEqual(ids([node("a"), node("b", 2), node("c", undefined, 3)], { awaitsHosts: true }), {
      c: 3,
      problems: [],
    });
  });

  it("is never that of another node, in any state of the objects", async () => {
    const id = fc.option(fc.integer({ min: 1, max: 5 }), { nil: undefined });
    await fc.assert(
      fc.property(
        fc.array(fc.tuple(id, id), { maxLength: 6 }),
        fc.uniqueArray(fc.integer({ min: 1, max: 5 })),
        (some, left) => {
          const former = left.map((nodeId) => ({ name: `gone${nodeId}`, nodeId }));
          const nodes = some.map(([requested, has], n) => node(`n${n}`, requested, has));
          const given = nodeIdsOf({ nodes, running: new Map(), former, awaitsHosts: false }).ids;
          const all = [...given.values(), ...left];
          assert.equal(new Set(all).size, all.length);
        },
      ),
    );
  });
});
