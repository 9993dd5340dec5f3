import assert from "node:assert/strict";
import { test } from "node:test";
import type { ResolvedGroup, ResolvedRule } from "../../crds/index.ts";
import type { ClusterObjects } from "./objects.ts";
import { groupStatus, ruleStatus } from "./rule-status.ts";

const now = "2026-01-01T00:00:00Z";
const named = (...names: string[]) => names.map((name) => ({ metadata: { name }, spec: {} }));
const objects = { nodes: named("n1"), resources: named("web"), rules: [] } as unknown as ClusterObjects;
const shown = ({ conditions = [] }: ReturnType<typeof ruleStatus>) =>
  conditions.map(({ status, reason, message }) => `${status} ${reason}: ${message}`).join();
const nodes = (...names: string[]) => names.map((name) => ({ name, priority: 0 }));

test("a rule of which no node exists is not ready, and says what that means for its guests", () => {
  const rule = (enforcement: string, ...names: string[]) => {
    const nodeAffinity = { guestNames: ["web"], nodes: nodes(...names), enforcement };
    const made = { metadata: { name: "fast" }, spec: { enabled: true, nodeAffinity } } as unknown as ResolvedRule;
    return shown(ruleStatus(made, objects, [], now));
  };
  assert.match(rule("Required", "n99"), /^False NodeNotFound: "web" may run nowhere, .*; no ClusterNode "n99"/);
  assert.match(rule("Preferred", "n99"), /^False NodeNotFound: "web" may run anywhere, /);
  assert.match(
    rule("Required", "n1", "n99"),
    /^True UnknownNames: in force: "web" run only on n1; no ClusterNode "n99"/,
  );
});

test("a group without existing nodes does not mention other nodes", () => {
  const group = (enforcement: string, ...names: string[]) => {
    const made = {
      metadata: { name: "dc" },
      spec: { enforcement, nodes: nodes(...names) },
    } as unknown as ResolvedGroup;
    return shown(groupStatus(made, objects, now));
  };
  assert.match(group("Preferred", "n1", "n99"), /^False NodeNotFound: .*; the other nodes count; /);
  assert.match(group("Preferred", "n99"), /; no other node is in the group: its guests may run anywhere; /);
  assert.match(group("Required", "n99"), /its guests may run nowhere; /);
  assert.match(group("Required"), /^False NodeNotFound: spec.nodeSelectors match no ClusterNode .*may run nowhere; /);
});

test("a spread rule reports its topology domains, or that its selector matches no guest", () => {
  const racks = ["a", "b", undefined].map((rack, i) => ({
    metadata: { name: `n${i}`, labels: rack === undefined ? {} : { rack } },
  }));
  const lab = { ...objects, nodes: racks, resources: named("w1", "w2") } as unknown as ClusterObjects;
  const rule = (spread: object) => {
    const made = { metadata: { name: "racks" }, spec: { enabled: true, spread } } as unknown as ResolvedRule;
    return shown(ruleStatus(made, lab, [], now));
  };
  assert.equal(
    rule({ guestNames: ["w1", "w2"], topologyKey: "rack" }),
    'True InForce: in force: "w1", "w2" are spread over label rack: "a", "b", and the nodes without this label: "n2"',
  );
  assert.match(rule({ guestNames: ["w1", "w2"] }), / are spread over all nodes$/);
  assert.match(rule({ guestNames: [] }), /^False ResourcesNotFound: .*: its guestSelector matches no guest under HA$/);
});
