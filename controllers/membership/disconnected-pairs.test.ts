import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { API_VERSION, type ClusterNode } from "../../crds/index.ts";
import { withDefaults } from "../../crds/testing/validate.ts";
import { describePair, disconnectedPairs, lastingPairs } from "./disconnected-pairs.ts";

/** @param unreached by link: the ids that the host does not reach over it */
function host(id: number, ...unreached: number[][]): ClusterNode {
  return {
    apiVersion: API_VERSION,
    kind: "ClusterNode",
    metadata: { name: `n${id}`, namespace: "lab" },
    ...(withDefaults("ClusterNode", { spec: {} }) as Pick<ClusterNode, "spec">),
    status: {
      corosync: { running: unreached.length > 0 },
      linkStatus: unreached.map((unreachedNodeIds, number) => ({ number, unreachedNodeIds })),
    },
  };
}

function pairs(nodes: readonly ClusterNode[], silent: readonly string[] = []): string[] {
  const names = nodes.map(({ metadata }) => metadata.name);
  const configured = names.map((name) => ({ name, nodeId: Number(name.slice(1)) }));
  const alive = new Set(names.filter((name) => !silent.includes(name)));
  return disconnectedPairs(configured, nodes, alive).map(
    ({ names, heardBy }) => `${names.join("-")} ${heardBy.join()}`,
  );
}

describe("a pair of hosts that cannot reach each other", () => {
  test("is named together with the hosts that reach both", () => {
    assert.deepEqual(pairs([host(1, [3], [3]), host(2, [], []), host(3, [1], [1])]), ["n1-n3 n2"]);
  });
  test("counts as connected as long as one link is left", () => {
    assert.deepEqual(pairs([host(1, [3], []), host(2, [], []), host(3, [1], [])]), []);
    assert.deepEqual(pairs([host(1, [3], [2]), host(2, [], [1]), host(3, [1], [])]), []);
  });
  test("is not reported when one of them is off, or cut off from all hosts", () => {
    assert.deepEqual(pairs([host(1, [3]), host(2, [3]), host(3, [1, 2])]), []);
    assert.deepEqual(pairs([host(1, [3]), host(2, [3]), host(3)]), []);
  });
  test("is named also where corosync of one of them answers nobody, because it keeps seeking a membership", () => {
    assert.deepEqual(pairs([host(1, [3]), host(2, []), host(3)]), ["n1-n3 n2"]);
  });
  test("needs the reports of both while both agents report: one may only be the first to notice a host that goes", () => {
    const nodes = [host(1, [3]), host(2, []), host(3, [])];
    assert.deepEqual(pairs(nodes), []);
    assert.deepEqual(pairs(nodes, ["n3"]), ["n1-n3 n2"]);
    assert.deepEqual(pairs(nodes, ["n2", "n3"]), [], "nobody knows whether n3 is there");
  });
  test("is not inferred if an agent does not report reachability", () => {
    const older = host(3, []);
    older.status = { corosync: { running: true }, linkStatus: [{ number: 0, peersUp: 1, peersTotal: 2 }] };
    assert.deepEqual(pairs([host(1, []), host(2, []), older]), []);
  });
});

describe("a pair is reported", () => {
  const pair = { names: ["n1", "n3"], heardBy: ["n2"] } as const;
  const observe = (nowMs: number, before?: Parameters<typeof lastingPairs>[1], said = "") => {
    const { memory, lasting } = lastingPairs([pair], before, said, nowMs);
    return { memory, isNew: lasting.map(({ isNew }) => isNew) };
  };
  test("once, when it has lasted ten seconds", () => {
    const first = observe(0);
    const early = observe(9_999, first.memory);
    const due = observe(10_000, early.memory);
    assert.deepEqual([first.isNew, early.isNew, due.isNew], [[], [], [true]]);
    assert.deepEqual(observe(11_000, due.memory).isNew, [false]);
  });
  test("again after it had ended", () => {
    const due = observe(10_000, observe(0).memory);
    const ended = lastingPairs([], due.memory, describePair(pair), 11_000).memory;
    assert.deepEqual(observe(12_000, ended, describePair(pair)).isNew, []);
  });
  test("not again by the next leader, which finds it in the status", () => {
    assert.deepEqual(observe(0, undefined, `the shape: ${describePair(pair)}`).isNew, [false]);
  });
});
