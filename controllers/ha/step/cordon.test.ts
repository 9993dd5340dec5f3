/** A cordoned node keeps its guests, and gets others only as a last resort. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { CrmView, Rule } from "./index.ts";
import { lost, node, step, view } from "./testing/views.ts";

const cordoned = node({ cordoned: true });
const inMaintenance = node({ maintenance: true, agentMode: "Maintenance" });
const prefersN2: Rule = { id: "p", kind: "prefer-nodes", guests: ["web"], nodes: { n2: 1 }, strict: false };

/** Where `web` goes from n1. */
function goal(change: Partial<CrmView>): string | undefined {
  const record = step({ web: "n1" }, view(change)).state.guests.web;
  return record?.target ?? record?.node;
}

test("a cordon moves no guest away, and lets none fail back", () => {
  assert.equal(goal({ nodes: { n1: cordoned, n2: node() } }), "n1");
  assert.equal(goal({ nodes: { n1: node(), n2: node() }, rules: [prefersN2] }), "n2");
  assert.equal(goal({ nodes: { n1: node(), n2: cordoned }, rules: [prefersN2] }), "n1");
});

test("a guest that must leave its node avoids a cordoned one, but takes it rather than none", () => {
  for (const n1 of [lost, inMaintenance]) {
    assert.equal(goal({ nodes: { n1, n2: cordoned, n3: node() }, rules: [prefersN2] }), "n3");
    assert.equal(goal({ nodes: { n1, n2: cordoned } }), "n2");
  }
});

test("a person may move a guest to a cordoned node", () => {
  const requests = [{ op: "move", guest: "web", target: "n2", mode: "live" }] as const;
  assert.equal(goal({ nodes: { n1: node(), n2: cordoned }, requests }), "n2");
});
