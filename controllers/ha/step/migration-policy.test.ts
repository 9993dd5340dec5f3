import assert from "node:assert/strict";
import { test } from "node:test";
import { crmStep, DEFAULT_CRM_PARAMETERS } from "./crm-step.ts";
import { guest, lost, node, step, view } from "./testing/views.ts";

const inMaintenance = { n1: node({ maintenance: true, agentMode: "Maintenance" }), n2: node(), n3: node() };
const CONTAINER = { canMoveLive: false, migrationPolicy: "LiveOnly" };
const withWeb = (web, more = {}) => view({ nodes: inMaintenance, guests: { web: guest("n1", web) }, ...more });
const first = (given) => step({ web: "n1" }, given);
const next = ({ state }, given, now = 2_000) => crmStep(state, given, now, DEFAULT_CRM_PARAMETERS);
const stateOf = ({ state }) => state.guests.web.state;
const causeOf = ({ state }) => state.guests.web.moveBlockedBy;
const reports = ({ events }) => events.filter(({ reason }) => reason === "MoveBlocked").length;

test("maintenance moves a guest as its policy says", () => {
  for (const [web, state] of [
    [{}, "Migrate"],
    [{ canMoveLive: false }, "Relocate"],
    [{ migrationPolicy: "Restart" }, "Relocate"],
    [{ migrationPolicy: "LiveOnly" }, "Migrate"],
    [CONTAINER, "Started"],
    [{ ...CONTAINER, running: false }, "Relocate"],
    [{ migrationPolicy: "LiveOnly", running: false, runsOn: ["n1"] }, "Started"],
  ])
    assert.equal(stateOf(first(withWeb(web))), state, JSON.stringify(web));
});

test("a blocked move is reported once, and its cause goes when the guest may stay", () => {
  const blocked = first(withWeb(CONTAINER));
  assert.equal(causeOf(blocked), "it cannot migrate live to n2: only machines move while they run");
  assert.deepEqual([reports(blocked), reports(next(blocked, withWeb(CONTAINER)))], [1, 0]);
  const after = next(blocked, withWeb(CONTAINER, { nodes: view().nodes }));
  assert.deepEqual([stateOf(after), causeOf(after)], ["Started", undefined]);
});

test("when the agent refuses, the guest keeps running, and moves at once if its policy changes", () => {
  const web = { migrationPolicy: "LiveOnly" };
  const begun = first(withWeb(web));
  const { uid } = begun.state.guests.web.command;
  const result = { uid, nodeName: "n1", outcome: "Failed", message: "LiveUnavailable: no such CPU" };
  const refused = next(begun, withWeb({ ...web, result }));
  assert.deepEqual([stateOf(refused), causeOf(refused)], ["Started", "it cannot migrate live to n2: no such CPU"]);
  assert.equal(stateOf(next(refused, withWeb(web), 3_000)), "Started");
  assert.equal(stateOf(next(refused, withWeb(web), 60_000)), "Migrate");
  const allowed = next(refused, withWeb({ migrationPolicy: "Restart" }), 3_000);
  assert.deepEqual([stateOf(allowed), causeOf(allowed)], ["Relocate", undefined]);
});

test("only a request for a restart of the guest itself overrides LiveOnly", () => {
  const ask = (request) =>
    first(
      withWeb(CONTAINER, { nodes: view().nodes, requests: [{ op: "move", guest: "web", target: "n2", ...request }] }),
    );
  assert.equal(stateOf(ask({ id: "m", mode: "restart" })), "Relocate");
  assert.equal(stateOf(ask({ mode: "restart" })), "Started");
  assert.equal(ask({ id: "m", mode: "live" }).refused[0].refusal, "not-live");
});

test("rebalancing leaves a guest that would need a restart", () => {
  const autoRebalance = { threshold: 0.1, margin: 0.01, holdRounds: 1, method: "bruteforce" };
  const moves = (change) => {
    const guests = { web: guest("n1", change), db: guest("n1", change) };
    const given = view({ guests, policy: { scheduler: "static", rebalanceOnStart: false, autoRebalance } });
    const { events } = next(step({ web: "n1", db: "n1" }, given), given, 60_000);
    return events.filter(({ kind }) => kind === "guest.move.balance").length;
  };
  assert.deepEqual([moves({ canMoveLive: false }), moves(CONTAINER)], [1, 0]);
});

test("a failback leaves a guest that would need a restart, and reports why", () => {
  const groups = { g: { nodes: { n1: 1, n2: 2 }, restricted: false, failback: true } };
  const after = (web) => first(withWeb({ ...web, group: "g" }, { nodes: view().nodes, groups }));
  assert.equal(stateOf(after({ canMoveLive: false })), "Relocate");
  assert.equal(stateOf(after(CONTAINER)), "Started");
  assert.match(causeOf(after(CONTAINER)), /cannot migrate live to n2/);
});

test("a failover ignores the policy", () => {
  const { web } = first(withWeb(CONTAINER, { nodes: { ...view().nodes, n1: lost } })).state.guests;
  assert.deepEqual([web.state, web.node], ["Started", "n2"]);
});
