/** A node whose ClusterNode is deleted gets no more guests, and those that are there leave by themselves. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { crmStep, DEFAULT_CRM_PARAMETERS, initialCrmState } from "./crm-step.ts";
import type { CrmState, CrmView, GuestRecord, GuestView } from "./index.ts";
import { guest, node, view } from "./testing/views.ts";

const step = (state: CrmState, given: CrmView, now: number) => crmStep(state, given, now, DEFAULT_CRM_PARAMETERS).state;
const leaving = node({ leaving: true });
const record = (on: string, change: Partial<GuestRecord> = {}): GuestRecord => ({
  state: "Started",
  node: on,
  since: 0,
  command: { uid: "t.1", action: "Start" },
  triedNodes: [],
  relocations: 0,
  guarded: true,
  ...change,
});
const online = { n1: "Online", n2: "Online", n3: "Online" } as const;
const begin = (web: GuestRecord, nodes: Parameters<typeof initialCrmState>[1] = online) =>
  initialCrmState({ web }, nodes, 0);
const webOf = ({ guests }: CrmState) => [guests.web?.state, guests.web?.node, guests.web?.target];

test("a node that leaves gets no guest: no recovered one, and none that went away from its maintenance", () => {
  const nodes = { n1: node({ member: false, agentAlive: false, lease: "crm" }), n2: leaving, n3: node() };
  assert.deepEqual(webOf(step(begin(record("n1")), view({ nodes }), 1_000)), ["Started", "n3", undefined]);

  const away = begin(record("n1", { home: "n2" }));
  const after = step(step(away, view({ nodes: { n1: node(), n2: leaving, n3: node() } }), 1_000), view(), 2_000);
  assert.deepEqual(webOf(after), ["Migrate", "n1", "n2"], "the node stays after all, so the guest goes home");
});

test("guests leave such a node after a moment, also stopped ones, and forget it as their home", () => {
  const nodes = { n1: leaving, n2: node(), n3: node() };
  const cases: [GuestRecord, Partial<GuestView>, string][] = [
    [record("n1"), { canMoveLive: false }, "Started"],
    [record("n1", { home: "n1" }), { canMoveLive: false }, "Started"],
    [record("n1", { state: "Stopped" }), { requested: "Stopped", running: false }, "Stopped"],
  ];
  for (const [web, change, state] of cases) {
    const given = view({ nodes, guests: { web: guest("n1", change) } });
    const first = step(begin(web), given, 1_000);
    assert.deepEqual(webOf(first), [state, "n1", undefined], "all nodes may be about to be deleted");
    const later = step(first, given, 1_000 + DEFAULT_CRM_PARAMETERS.leaveDelay);
    assert.deepEqual(webOf(later), ["Relocate", "n1", "n2"]);
    assert.equal(later.guests.web?.home, undefined);
  }
});

test("a guest that no other node can take recovers on its leaving node, unless a rule keeps it apart", () => {
  const unfitNodes = ["n2", "n3"];
  const guests = { web: guest("n1", { running: false, unfitNodes }), db: guest("n1", { unfitNodes }) };
  const state = initialCrmState({ web: record("n1", { state: "Recovery" }), db: record("n1") }, online, 0);
  const after = (rules) => step(state, view({ nodes: { n1: leaving, n2: node(), n3: node() }, guests, rules }), 10_000);
  assert.equal(after([]).guests.web?.state, "Started");
  assert.equal(after([{ id: "r", kind: "keep-apart", guests: ["web", "db"] }]).guests.web?.state, "Recovery");
});
