import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { NEWEST } from "../../../crds/index.ts";
import { fc } from "../../../lib/testing/properties.ts";
import { crmStep, DEFAULT_CRM_PARAMETERS, initialCrmState } from "./crm-step.ts";
import type { CrmState, CrmView, DecidedState, GuestRecord, GuestView, NodeView } from "./index.ts";
import * as views from "./testing/views.ts";

const M = 20_000;
const node = (change: Partial<NodeView> = {}) => views.node({ guests: new Set(), fenceTime: M, ...change });
const guest = (owner: string, change: Partial<GuestView> = {}) => views.guest(owner, { running: false, ...change });
const record = (state: DecidedState, on: string, change: Partial<GuestRecord> = {}): GuestRecord => ({
  state,
  node: on,
  since: 0,
  command: { uid: "0.1", action: "None" },
  triedNodes: [],
  relocations: 0,
  guarded: true,
  ...change,
});
const view = (change: Partial<CrmView> = {}) =>
  views.view({ nodes: { n1: node(), n2: node(), n3: node() }, guests: { web: guest("n1") }, ...change });
const online = { n1: "Online", n2: "Online", n3: "Online" } as const;
const state = (web: GuestRecord, more: Partial<CrmState> = {}): CrmState => ({
  ...initialCrmState({ web }, online, 0),
  ...more,
});
const step = (before: CrmState, given: CrmView, now: number) => crmStep(before, given, now, DEFAULT_CRM_PARAMETERS);
const kinds = (result: ReturnType<typeof crmStep>) => result.effects.map(({ type }) => type);
const eventKinds = (result: ReturnType<typeof crmStep>) => result.events.map(({ kind }) => kind);
const sign = { storeWentBack: ["n1 2026-11-30T00:00:00Z"] };
/** All have renewed at `spokeAt`; what the given say of the guests. */
const spoken = (spokeAt: number, change: Readonly<Record<string, Partial<NodeView>>> = {}) =>
  Object.fromEntries(["n1", "n2", "n3"].map((name) => [name, node({ spokeAt, ...change[name] })]));

describe("after an etcd restore", () => {
  const waiting = (web: GuestRecord) => state(web, { storeWentBack: { since: 1000, waitsFor: "" } });
  const waitsFor = (given: Partial<CrmView>, now = 5000) =>
    step(waiting(record("Started", "n1")), view({ ...sign, ...given }), now).state.storeWentBack?.waitsFor;

  test("evidence of it suspends all decisions, and is reported on the Cluster", () => {
    const result = step(state(record("Recovery", "n1")), view(sign), 1000);
    assert.deepEqual(kinds(result), ["setStoreWentBack"]);
    assert.deepEqual(eventKinds(result), ["store.went-back"]);
    assert.equal(result.state.guests.web?.state, "Recovery");
    assert.equal(result.state.storeWentBack?.since, 1000);
  });

  test("a settled report is handled again after a minute, but does not prolong the handling of another", () => {
    const settled = { settledAt: 0, settledReturns: sign.storeWentBack };
    const given = view({ storeWentBack: [...sign.storeWentBack], nodes: { n1: node({ reportsRestore: true }) } });
    const since = (more, now) =>
      step(state(record("Started", "n1"), { ...settled, ...more }), given, now).state.storeWentBack?.since;
    const other = { storeWentBack: { since: 1000, waitsFor: "", signs: ["n2"] } };
    assert.deepEqual([since({}, 59_000), since({}, 60_000), since(other, 60_000)], [undefined, 60_000, 1000]);
  });

  test("it waits for each live node to renew, and to say which guests run there", () => {
    assert.match(waitsFor({}) ?? "", /agent of node n1 has yet to renew its Lease/);
    assert.match(waitsFor({ nodes: spoken(1000) }) ?? "", /n1 has yet to renew/);
    const { guests: _guests, ...silent } = node({ spokeAt: 2000 });
    assert.match(
      waitsFor({ nodes: { ...spoken(2000), n2: silent } }) ?? "",
      /n2 does not report which guests run there/,
    );
    assert.match(
      waitsFor({ nodes: spoken(2000, { n3: { agentAlive: false, spokeAt: 500 } }) }) ?? "",
      /n3 has yet to renew/,
    );
    assert.match(waitsFor({ nodes: spoken(2000), strangers: ["n9"] }) ?? "", /n9 .* has no ClusterNode/);
    assert.equal(waitsFor({ nodes: spoken(2000) }), undefined);
  });

  test("a stopped guest is bound to its recorded node, if the backup has only one of a move's two writes", () => {
    const boundIn = (before) =>
      step(waiting(record(before, "n2")), view({ ...sign, nodes: spoken(2000) }), 5000).effects.find(
        ({ type }) => type === "setNodeOwner",
      )?.node;
    assert.deepEqual(["Started", "Relocate", "Recovery", "Error"].map(boundIn), ["n2", "n2", undefined, undefined]);
  });

  test("a stopped guest without HA is bound to the member with its newest data, even one restored as fenced", () => {
    const data = { n1: { is: "Older", rank: 1, time: 1, chosen: {} }, n3: NEWEST };
    const guests = { web: guest("n1", { withoutHa: "Manual", data }) };
    const before = waiting(record("Stopped", "n1", { withoutHa: true }));
    const boundIf = (n3) =>
      step(
        { ...before, nodes: { ...before.nodes, n3: { state: "Fence" } } },
        view({ ...sign, guests, nodes: spoken(2000, { n3 }) }),
        15_000,
      ).effects.find(({ type }) => type === "setNodeOwner")?.node;
    assert.deepEqual([{}, { member: false, agentAlive: true }].map(boundIf), ["n3", undefined]);
  });

  test("a guest whose Guest is deleted is recorded where it runs", () => {
    const nodes = spoken(2000, { n2: { guests: new Set(["web"]) } });
    const given = view({ ...sign, nodes, guests: {}, withoutGuest: new Map([["web", ["n2"]]]) });
    for (const before of ["Started", "Stopped", "Recovery"]) {
      const { web } = step(waiting(record(before, "n1")), given, 5000).state.guests;
      assert.partialDeepStrictEqual(web, { state: "Started", node: "n2", guarded: false });
    }
  });

  test("it waits until an absent node is confirmed off, whatever its restored Lease shows", () => {
    const guests = { web: guest("n1", { runsOn: ["n1"] }) };
    const reason = (more: Partial<NodeView>, now = 1000 + 5 * M) =>
      waitsFor(
        { guests, nodes: spoken(2000, { n3: { member: false, agentAlive: false, spokeAt: undefined, ...more } }) },
        now,
      );
    for (const lease of ["agent", "none", "crm"] as const) {
      assert.match(reason({ lease, fence: { proven: true, reasons: [] } }), /confirm-off n3$/);
      assert.equal(reason({ lease, fence: { proven: true, confirmedOff: true, reasons: [] } }), undefined);
    }
    assert.match(reason({ joined: "Unknown" }), /delete its ClusterNode, as .*#a-dead-node/);
    assert.match(reason({ joined: "Never", fenceTime: undefined }), /delete its ClusterNode/);
    assert.match(reason({ joined: "Never" }, 1000 + M - 1), /may have joined since/);
    assert.equal(reason({ joined: "Never" }, 1000 + M), undefined);
    const blind = step(waiting(record("Started", "n1")), view({ ...sign, quorate: false }), 50_000);
    assert.equal(blind.state.storeWentBack?.since, 50_000, "nobody says who is away");
  });

  test("a restored Lease held by the CRM is released, so that the member can report", () => {
    const result = step(
      waiting(record("Started", "n1")),
      view({ ...sign, nodes: spoken(2000, { n1: { lease: "crm", spokeAt: 0 } }) }),
      5000,
    );
    assert.deepEqual(
      result.effects.filter(({ type }) => type === "releaseLease"),
      [{ type: "releaseLease", node: "n1" }],
    );
  });

  test("a guest that runs is believed: record and binding are corrected, unguarded, before it is settled", () => {
    for (const before of ["Started", "Recovery", "Fence", "Stopped", "RequestStart"] as const) {
      const web = guest("n1", { runsOn: ["n2"] });
      const given = view({ ...sign, guests: { web }, nodes: spoken(2000) });
      const result = step(waiting(record(before, "n1")), given, 5000);
      assert.deepEqual(kinds(result), ["setNodeOwner", "setResource", "setStoreWentBack"], before);
      const { state: now, node: on, guarded } = result.state.guests.web ?? {};
      assert.deepEqual([now, on, guarded], ["Started", "n2", false]);
      assert.deepEqual([result.state.storeWentBack, eventKinds(result).at(-1)], [undefined, "store.settled"]);
      const again = step(result.state, { ...given, guests: { web: { ...web, owner: "n2" } } }, 6000);
      assert.equal(again.state.storeWentBack, undefined, "the same sign does not begin it again");
      const another = step(result.state, { ...given, storeWentBack: ["n2 later"] }, 6000);
      assert.ok(another.state.storeWentBack, "another does");
    }
  });

  test("what was frozen or in error stays so, where it runs", () => {
    const given = (runsOn: readonly string[]) =>
      view({ ...sign, guests: { web: guest("n1", { runsOn }) }, nodes: spoken(2000) });
    for (const before of ["Freeze", "Error"] as const) {
      const { web } = step(waiting(record(before, "n1")), given(["n2"]), 5000).state.guests;
      assert.deepEqual([web?.state, web?.node, web?.guarded], [before, "n2", false]);
    }
  });

  test("what runs where it belongs, or nowhere, stays on record, and is guarded only after a new answer", () => {
    const result = { uid: "0.1", outcome: "Ok", nodeName: "n1", armed: true } as const;
    for (const runsOn of [["n1"], []]) {
      const given = view({ ...sign, guests: { web: guest("n1", { runsOn, result }) }, nodes: spoken(2000) });
      const settled = step(waiting(record("Started", "n1", { guarded: true })), given, 5000);
      const { web } = settled.state.guests;
      assert.deepEqual([web?.state, web?.node, web?.guarded, web?.command.action], ["Started", "n1", false, "Start"]);
      assert.notEqual(web?.command.uid, "0.1");
      assert.deepEqual(kinds(settled), ["setResource", "setStoreWentBack"]);
      assert.equal(step(settled.state, given, 6000).state.guests.web?.guarded, false);
    }
  });

  test("a guest that runs twice is an alarm, and is started on neither", () => {
    const guests = { web: guest("n1", { runsOn: ["n1", "n2"] }) };
    const result = step(waiting(record("Started", "n1")), view({ ...sign, guests, nodes: spoken(2000) }), 5000);
    assert.equal(result.state.guests.web?.state, "Error");
    assert.equal(result.state.guests.web?.command.action, "None");
    assert.ok(eventKinds(result).includes("guest.runs-twice"));
  });
});

test("a changed binding is an error only after a restore has had time to show", () => {
  const rebound = view({ guests: { web: guest("n2", { runsOn: ["n1"] }) } });
  const seen = step(state(record("Started", "n1")), rebound, 60_000).state;
  assert.equal(step(seen, rebound, 65_000).state.guests.web.state, "Started");
  assert.equal(step(seen, rebound, 71_000).state.guests.web.state, "Error");
  const repaired = step(seen, view({ guests: { web: guest("n1") } }), 65_000).state;
  assert.equal(step(repaired, rebound, 90_000).state.guests.web.state, "Started");
});

describe("a guest that another node reports as running", () => {
  const said = (runsOn: readonly string[], more: Partial<GuestView> = {}) =>
    view({ guests: { web: guest("n1", { runsOn, ...more }) } });

  test("is started nowhere, and goes to Error after a while", () => {
    for (const before of ["RequestStart", "Freeze", "Started"] as const) {
      const begun = state(record(before, "n1"));
      assert.equal(step(begun, said(["n2"]), 1000).state.guests.web?.state, before, "it may have just ended there");
      const late = step(begun, said(["n2"]), 11_000);
      assert.equal(late.state.guests.web?.state, "Error", before);
      assert.ok(eventKinds(late).includes("guest.runs-elsewhere"));
    }
    assert.equal(step(state(record("RequestStart", "n1")), said(["n1"]), 11_000).state.guests.web?.state, "Started");
  });

  test("gets the same time from the return of a fenced node", () => {
    const begun = state(record("Started", "n1"));
    const fenced = { ...begun, nodes: { ...begun.nodes, n2: { state: "Unknown", fencedAt: 0 } } };
    const returned = step(fenced, said(["n2"]), 60_000).state;
    assert.equal(returned.guests.web.state, "Started");
    assert.equal(step(returned, said(["n2"]), 71_000).state.guests.web.state, "Error");
  });

  test("is an alarm when it runs where it belongs too; its record stays, by which the other one is ended", () => {
    const result = step(state(record("Started", "n1")), said(["n1", "n2"]), 11_000);
    assert.equal(result.state.guests.web?.state, "Started");
    assert.ok(eventKinds(result).includes("guest.runs-twice"));
  });

  test("arrives where it was moved to only when its old node no longer says that it runs there", () => {
    const moving = state(record("Relocate", "n1", { target: "n2" }));
    const result = { uid: "0.1", outcome: "Ok", nodeName: "n1", armed: true } as const;
    const waits = step(moving, said(["n1"], { result }), 60_000);
    assert.deepEqual([waits.state.guests.web?.state, kinds(waits)], ["Relocate", []]);
    const arrived = step(waits.state, said([], { result }), 62_000).state.guests.web;
    assert.deepEqual([arrived?.state, arrived?.node], ["Started", "n2"]);
  });

  test("is recovered to where it runs, and on neither of two", () => {
    const fenced = { n1: node({ member: false, agentAlive: false, lease: "crm" }), n2: node(), n3: node() };
    const recover = (runsOn: readonly string[], owner = "n1") =>
      step(state(record("Recovery", "n1")), view({ nodes: fenced, guests: { web: guest(owner, { runsOn }) } }), 1000)
        .state.guests.web;
    assert.deepEqual([recover(["n3"])?.node, recover(["n3"])?.guarded], ["n3", false]);
    assert.equal(recover(["n3"], "n2")?.node, "n3", "not where a dead leader bound it");
    assert.equal(recover(["n2", "n3"])?.state, "Error");
  });

  test("property: no step commands its start on a node while it runs on another alone", async () => {
    const states = [
      "RequestStart",
      "Started",
      "Freeze",
      "Recovery",
      "Fence",
      "Stopped",
      "Relocate",
      "Migrate",
    ] as const;
    await fc.assert(
      fc.property(
        fc.constantFrom(...states),
        fc.constantFrom("n1", "n2", "n3"),
        fc.constantFrom("n1", "n2", "n3"),
        fc.constantFrom("n1", "n2", "n3"),
        fc.boolean(),
        fc.integer({ min: 1, max: 30_000 }),
        (before, on, runs, owner, back, now) => {
          const answered = { uid: "0.1", outcome: "Ok", nodeName: on, armed: true } as const;
          const web = record(before, on, before === "Relocate" || before === "Migrate" ? { target: owner } : {});
          const begun = state(web, back ? { storeWentBack: { since: 0, waitsFor: "" } } : {});
          const guests = { web: guest(owner, { runsOn: [runs], result: answered }) };
          const after = step(begun, view({ guests, nodes: spoken(2000) }), now).state.guests.web;
          if (after?.command.action !== "Start" || after.command.uid === "0.1") return;
          assert.equal(after.node, runs);
        },
      ),
      { numRuns: 2000 },
    );
  });
});
