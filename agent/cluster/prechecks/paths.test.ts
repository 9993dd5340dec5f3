import assert from "node:assert/strict";
import { test } from "node:test";
import type { ClusterNode } from "../../../crds/index.ts";
import { pathsOf } from "./paths.ts";

function node(number: number, change: { agent?: string; status?: object; metadata?: object } = {}): ClusterNode {
  const { agent = "Renewing" } = change;
  const status = agent === "Renewing" ? "True" : "False";
  const conditions = [{ type: "AgentReady", status, reason: agent, message: "" }];
  const links = [0, 1].map((link) => ({ number: link, address: `10.6.${link}.${number}` }));
  return {
    metadata: { name: `n${number}`, uid: `uid-${number}`, ...change.metadata },
    spec: {},
    status: { corosync: { running: false }, links, conditions, ...change.status },
  } as unknown as ClusterNode;
}

const nodes = [node(1), node(2), node(3), node(4)];
const ways = (self: ClusterNode, all: readonly ClusterNode[], ...members: string[]) =>
  pathsOf(self, all, new Set(members)).map(({ peer, link, port, remote }) => `${peer} ${link} ${port} ${remote}`);

test("a host that is to join has a path to each member by each link", () => {
  assert.deepEqual(ways(node(3), nodes, "n1", "n2"), [
    "n1 0 5405 10.6.0.1",
    "n1 1 5406 10.6.1.1",
    "n2 0 5405 10.6.0.2",
    "n2 1 5406 10.6.1.2",
  ]);
});

test("members answer all hosts that are to join, and leave each other to corosync", () => {
  const [first, ...more] = ways(node(1), nodes, "n1", "n2");
  assert.deepEqual([first, more.length], ["n3 0 5405 10.6.0.3", 3]);
});

test("without members, all hosts that are there test their links with each other", () => {
  const gone = [node(2, { agent: "AgentLost" }), node(3, { status: { corosync: undefined } })];
  assert.deepEqual(ways(node(1), [node(1), ...gone, node(4)]), ["n4 0 5405 10.6.0.4", "n4 1 5406 10.6.1.4"]);
});

test("a member whose agent is silent is not left out, one that leaves is", () => {
  const silent = node(1, { agent: "AgentLost" });
  const leaving = node(2, { metadata: { deletionTimestamp: "2026-11-21T01:00:00Z" } });
  const paths = pathsOf(node(3), [silent, leaving, node(3)], new Set(["n1", "n2"]));
  assert.deepEqual(
    paths.map(({ peer, isSilent }) => [peer, isSilent]),
    [
      ["n1", true],
      ["n1", true],
    ],
  );
});

test("a new host without an address or an agent is tried, and not needed", () => {
  const others = [node(1, { status: { links: undefined } }), node(2, { agent: "NoAgent" }), node(3)];
  const paths = pathsOf(node(4), [...others, node(4)], new Set());
  assert.deepEqual(
    paths.filter(({ link }) => link === 0).map(({ peer, remote, isNeeded }) => [peer, remote, isNeeded]),
    [
      ["n1", undefined, false],
      ["n2", "10.6.0.2", false],
      ["n3", "10.6.0.3", true],
    ],
  );
});
