import assert from "node:assert/strict";
import { test } from "node:test";
import { crmStep, DEFAULT_CRM_PARAMETERS, initialCrmState } from "./crm-step.ts";
import { Draft } from "./draft.ts";
import { decideGuest } from "./guests.ts";
import type { GuestRecord } from "./index.ts";
import { compileRules } from "./rules.ts";
import { guest, node, step, view } from "./testing/views.ts";

const web = guest("n1", { requested: "Stopped", stopTimeoutSeconds: 30 });
const record: GuestRecord = {
  state: "Started",
  node: "n1",
  since: 0,
  command: { uid: "0.1", action: "Start" },
  triedNodes: [],
  relocations: 0,
  queued: { op: "move", guest: "web", target: "n1", mode: "live" },
};
const given = view({ nodes: { n1: node(), n2: node() }, guests: { web } });

test("a decision is data: nothing has changed before the draft takes it", () => {
  const state = initialCrmState({ web: record }, { n1: "Online", n2: "Online" }, 0);
  const draft = new Draft(state, given, compileRules([], 2).compiled, DEFAULT_CRM_PARAMETERS, 5000);
  draft.recount();
  const changes = decideGuest("web", draft);
  assert.deepEqual(
    changes.map(({ events = [], ...change }) => ({ ...change, events: events.map(({ kind }) => kind) })),
    [
      { guest: "web", record: { queued: undefined }, refused: [], continues: true, events: ["command.ignored"] },
      { guest: "web", to: "RequestStop", stopTimeoutSeconds: 30, events: [] },
    ],
  );
  assert.deepEqual([draft.guests.get("web"), draft.events, draft.guests.changed()], [record, [], []]);

  draft.take(changes);
  const { queued: _queued, ...kept } = record;
  const command = { uid: "t.1", action: "Stop", stopTimeoutSeconds: 30 };
  assert.deepEqual(draft.guests.get("web"), { ...kept, state: "RequestStop", since: 5000, command });
  assert.deepEqual(
    draft.events.map(({ kind }) => kind),
    ["command.ignored", "guest.state"],
  );
});

test("a relocation after a failed start is counted", () => {
  const { queued: _queued, ...started } = record;
  const result = { uid: "0.1", outcome: "Failed", nodeName: "n1" } as const;
  const failed = { ...given, guests: { web: { ...web, requested: "Started", result } as const } };
  const state = initialCrmState({ web: started }, { n1: "Online", n2: "Online" }, 0);
  const { state: after } = crmStep(state, failed, 5000, DEFAULT_CRM_PARAMETERS);
  assert.deepEqual([after.guests.web?.target, after.guests.web?.relocations], ["n2", 1]);
});

test("a move that the bound node refuses from a stale cache fails without an Error", () => {
  const { queued: _queued, ...started } = record;
  const result = { uid: "0.1", outcome: "WrongNode", nodeName: "n1" };
  const refused = { ...given, guests: { web: guest("n1", { running: false, result }) } };
  const moving = { ...started, state: "Relocate", target: "n2" };
  const state = initialCrmState({ web: moving }, { n1: "Online", n2: "Online" }, 0);
  const { web } = crmStep(state, refused, 5000, DEFAULT_CRM_PARAMETERS).state.guests;
  assert.partialDeepStrictEqual(web, { state: "Started", node: "n1", moveBackoff: { failures: 1 } });
});

const stopped = { state: "RequestStart", command: { uid: "0.1", action: "None" } } as const;

test("a guest that starts gives way to a running guest that it must be apart from", () => {
  const guests = { db: guest("n1"), web: guest("n1", { running: false }) };
  const rules = [{ id: "r", kind: "keep-apart", guests: ["db", "web"] }];
  const { queued: _queued, ...started } = record;
  const state = initialCrmState({ db: started, web: { ...started, ...stopped } }, { n1: "Online", n2: "Online" }, 0);
  const { db, web } = crmStep(state, { ...given, guests, rules }, 5000, DEFAULT_CRM_PARAMETERS).state.guests;
  assert.deepEqual([db?.state, web?.state, web?.target], ["Started", "RequestStartBalance", "n2"]);
});

test("rebalanceOnStart waits until the agent has said whether a new guest runs", () => {
  const policy = { scheduler: "static", rebalanceOnStart: true } as const;
  const stateWith = (change) => {
    const guests = { web: guest("n1", { running: false, ...change }) };
    return step({ web: "n1" }, view({ guests, policy }), stopped).state.guests.web?.state;
  };
  assert.equal(stateWith({ isUnreported: true }), "RequestStart");
  assert.notEqual(stateWith({}), "RequestStart");
});

test("a stop does not wait forever for a binding that was changed by hand", () => {
  const stopping: GuestRecord = { ...record, state: "RequestStop", command: { uid: "0.2", action: "Stop" } };
  const state = initialCrmState({ web: stopping }, { n1: "Online", n2: "Online" }, 0);
  const rebound = { ...given, guests: { web: { ...web, owner: "n2" } } };
  const stateAt = (now: number) => crmStep(state, rebound, now, DEFAULT_CRM_PARAMETERS).state.guests.web?.state;
  assert.deepEqual([stateAt(5000), stateAt(11_000)], ["RequestStop", "Error"]);
});
