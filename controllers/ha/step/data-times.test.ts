/** Guests with local disks: where a guest goes on depends on where its data is. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { GuestRecord, GuestView, NodeView } from "./index.ts";
import { guest, lost, node, step, view } from "./testing/views.ts";

const [minute, hour] = [1_000_000_060, 1_000_003_600];
const groups = { g: { nodes: { n2: 2, n3: 1 }, restricted: false, failback: true } };

function after(
  change: Partial<GuestView>,
  { nodes, record }: { nodes?: Record<string, NodeView>; record?: Partial<GuestRecord> } = {},
) {
  const given = view({
    nodes: { n1: lost, n2: node(), n3: node(), ...nodes },
    groups,
    guests: { web: guest("n1", change) },
  });
  const { state, events } = step({ web: "n1" }, given, record);
  return { ...state.guests.web, events: events.map(({ kind }) => kind) };
}

describe("a guest whose node is lost", () => {
  it("goes on from the newest copy, whatever the load is", () => {
    assert.equal(after({ dataTimes: { n1: Infinity, n2: minute, n3: hour } }).node, "n3");
    assert.equal(after({ dataTimes: { n1: Infinity, n2: hour, n3: minute } }).node, "n2");
  });

  it("goes to the preferred node, also where the copy is older", () => {
    assert.equal(after({ dataTimes: { n1: Infinity, n2: minute, n3: hour }, group: "g" }).node, "n2");
  });

  it("waits where no node has its data, and does not end in Error", () => {
    const waits = after({ dataTimes: { n1: Infinity, n2: 0 } });
    assert.deepEqual([waits.state, waits.node], ["Recovery", "n1"]);
    assert.ok(waits.events.includes("guest.recover.no-target"));
  });

  it("waits where all copies are older than is allowed", () => {
    const dataTimes = { n1: Infinity, n2: minute, n3: hour };
    assert.equal(
      after({ dataTimes, oldestData: hour, group: "g" }).node,
      "n3",
      "the preferred node has only an older one",
    );
    assert.equal(after({ dataTimes, oldestData: hour + 1 }).state, "Recovery");
  });

  it("goes on on its own node when that is back before it has another one, whatever is preferred", () => {
    const record = { state: "Recovery" } as const;
    const back = { nodes: { n1: node() }, record };
    assert.equal(after({ dataTimes: { n1: Infinity, n2: hour, n3: hour }, group: "g" }, back).node, "n1");
  });
});

describe("a guest whose node is online", () => {
  const online = { nodes: { n1: node() } };

  it("moves to a preferred node without a copy, for its own node sends the data", () => {
    assert.equal(after({ dataTimes: { n1: Infinity, n2: 0, n3: 0 }, group: "g" }, online).target, "n2");
  });

  it("does not move to a node that lacks its storage", () => {
    assert.equal(after({ dataTimes: { n1: Infinity, n3: 0 }, group: "g" }, online).target, "n3");
  });

  it("stays where it has been told to start, though another node is back with newer data", () => {
    const { state, target } = after({ dataTimes: { n1: minute, n2: Infinity, n3: 0 } }, online);
    assert.deepEqual([state, target], ["Started", undefined]);
  });

  it("is tried next where a copy is, when it did not start", () => {
    const result = { uid: "0.1", outcome: "Failed", nodeName: "n1" } as const;
    assert.equal(after({ dataTimes: { n1: minute, n2: 0, n3: minute }, result, running: false }, online).target, "n3");
  });
});

describe("a node that cannot start a guest", () => {
  const online = { nodes: { n1: node() } };

  it("does not get it in a recovery", () => {
    assert.equal(after({ group: "g", unfitNodes: ["n2"] }).node, "n3");
    assert.equal(after({ unfitNodes: ["n2", "n3"] }).state, "Recovery");
  });

  it("does not get it by a failback, and keeps it if it has it", () => {
    assert.equal(after({ group: "g", unfitNodes: ["n2"] }, online).target, "n3");
    assert.equal(after({ group: "g", unfitNodes: ["n1", "n2", "n3"] }, online).state, "Started");
  });

  it("is also one where it has just crashed", () => {
    const record = { crashed: true, triedNodes: ["n2", "n3"] } as const;
    assert.equal(after({ group: "g" }, { ...online, record }).state, "Started");
  });
});
