/** Tests how the location of a guest's local disks determines its placement. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { GuestRecord, GuestView, NodeView } from "./index.ts";
import { guest, lost, node, step, view } from "./testing/views.ts";

const [minute, hour] = [1_000_000_060, 1_000_003_600];
const groups = { g: { nodes: { n2: 2, n3: 1 }, restricted: false, failback: true } };

const volume = { name: "root", storageName: "tank" };
const dataAt = (time) => {
  if (time === "Outdated") return { is: "Older", rank: 1, time: 1, chosen: {}, isOutdated: true };
  if (time === "Sealed") return { ...dataAt(hour), sessionId: "s", includedSessionIds: ["s"] };
  if (time === "Full") return { is: "StorageFailed", volume, isFull: true };
  if (time === 0) return { is: "NoCopy", volume };
  if (time === Infinity) return { is: "Newest", rank: time, time, chosen: { newest: true } };
  return typeof time === "string"
    ? { is: time, volume }
    : { is: "Older", rank: time, time, chosen: { sequence: time } };
};

function after(
  { dataTimes, ...change }: Partial<GuestView> & { dataTimes? },
  {
    nodes,
    record,
    requests = [],
    fenced,
  }: { nodes?: Record<string, NodeView>; record?: Partial<GuestRecord>; requests?; fenced? } = {},
) {
  const data =
    dataTimes && Object.fromEntries(["n1", "n2", "n3"].map((name) => [name, dataAt(dataTimes[name] ?? "NoStorage")]));
  const given = view({
    nodes: { n1: lost, n2: node(), n3: node(), ...nodes },
    groups,
    requests,
    guests: { web: guest("n1", { ...change, data }) },
  });
  const { state, events, refused } = step({ web: "n1" }, given, record, fenced);
  return { ...state.guests.web, refused, events: events.map(({ kind }) => kind) };
}

it("withdraws a start from a copy on a failed storage only for a newer copy", () => {
  const command = { uid: "0.1", action: "Start", data: { sequence: 5 } };
  const isWithdrawn = (sequence) => {
    const dataTimes = { n1: "StorageFailed", n3: sequence };
    const next = after({ dataTimes, running: false }, { nodes: { n1: node() }, record: { command } });
    return next.command.uid !== command.uid;
  };
  assert.deepEqual([4, 9].map(isWithdrawn), [false, true]);
});

describe("a guest whose node is lost", () => {
  it("fails over to the newest copy, whatever the load is", () => {
    assert.equal(after({ dataTimes: { n1: Infinity, n2: minute, n3: hour } }).node, "n3");
    assert.equal(after({ dataTimes: { n1: Infinity, n2: hour, n3: minute } }).node, "n2");
  });

  it("takes the newest copy before a preferred node, and its command names that copy", () => {
    const { node, state, command } = after({ dataTimes: { n1: Infinity, n2: minute, n3: hour }, group: "g" });
    assert.deepEqual([node, state, command.data], ["n3", "Started", { sequence: hour }]);
    assert.equal(after({ dataTimes: { n1: Infinity, n2: hour, n3: hour }, group: "g" }).node, "n2");
  });

  it("takes its newest data along from a preferred node that cannot run it", () => {
    for (const n3 of [0, hour]) {
      const { state, node, target } = after({
        dataTimes: { n1: Infinity, n2: Infinity, n3 },
        group: "g",
        unfitNodes: ["n2"],
      });
      assert.deepEqual([state, node, target], ["Relocate", "n2", "n3"]);
    }
  });

  it("waits two minutes for the agent of a member that has all its writes", () => {
    const stateOf = (n2, since) => {
      const nodes = { n2: node({ agentAlive: false }) };
      return after(
        { dataTimes: { n1: Infinity, n2, n3: minute } },
        { nodes, record: { state: "Recovery", since, awaitsHolderSince: since } },
      ).state;
    };
    assert.equal(stateOf(Infinity, -60_000), "Recovery");
    assert.equal(stateOf(Infinity, -130_000), "Started");
    assert.equal(stateOf(hour, -5_000), "Started");
  });

  it("waits for a better copy on a host that is returning", () => {
    const next = (n2, copy, fenced = []) => {
      const record = { state: "Recovery", since: -5_000 };
      const result = after({ dataTimes: { n1: Infinity, n2: copy, n3: minute } }, { nodes: { n2 }, record, fenced });
      return `${result.state} ${result.node}`;
    };
    const joined = node({ agentAlive: false, lease: "none", spokeAt: 1_000 });
    assert.equal(next(joined, hour), "Recovery n1");
    assert.equal(next(joined, minute), "Started n3");
    assert.equal(next(node({ agentAlive: false, agentInDoubt: true }), hour), "Recovery n1");
    assert.equal(next(node({ agentAlive: false }), hour), "Started n3");
    assert.equal(next(node(), hour, ["n2"]), "Started n2");
    assert.equal(next(lost, hour, ["n2"]), "Started n3");
  });

  it("waits two minutes for a synchronous target that shows no copy, but not for its failed storage", () => {
    const stateOf = (n2, since) =>
      after(
        { dataTimes: { n1: Infinity, n2, n3: hour }, syncTarget: "n2" },
        { record: { state: "Recovery", since, awaitsHolderSince: since } },
      ).state;
    assert.equal(stateOf(0, -60_000), "Recovery");
    assert.equal(stateOf(0, -130_000), "Started");
    for (const n2 of ["StorageFailed", minute]) assert.equal(stateOf(n2, -5_000), "Started");
  });

  it("keeps trying to fetch a synchronous copy, and starts on its node once that is possible", () => {
    const next = (n1, attempts, since, unfitNodes = ["n1"]) => {
      const record = {
        state: "Recovery",
        since,
        awaitsHolderSince: since,
        forwarding: { failover: { from: "n3" }, holder: "n1", target: "n2", attempts },
      };
      const given = { dataTimes: { n1, n2: minute, n3: Infinity }, ranOn: "n3", unfitNodes };
      const result = after(given, { nodes: { n1: node(), n3: lost }, record });
      return `${result.state} ${result.node}`;
    };
    assert.equal(next(hour, 2, -5_000), "Started n2");
    assert.equal(next("Sealed", 2, -5_000), "Recovery n1");
    assert.equal(next("Sealed", 2, -30_000), "Relocate n1");
    assert.equal(next("Sealed", 2, -5_000, []), "Started n1");
    assert.equal(next("Sealed", 6, -130_000), "Started n2");
  });

  it("counts that wait from when an older copy becomes usable", () => {
    const given = { dataTimes: { n1: Infinity, n2: 0, n3: hour }, syncTarget: "n2" };
    const { state, awaitsHolderSince } = after(given, { record: { state: "Recovery", since: -600_000 } });
    assert.equal(state, "Recovery");
    assert.ok(awaitsHolderSince >= 0);
  });

  it("uses the newest copy although it has crashed on that node before", () => {
    const record = { state: "Recovery", since: -5_000, crashed: true, triedNodes: ["n2"] };
    const { state, node } = after({ dataTimes: { n1: Infinity, n2: "Sealed", n3: minute } }, { record });
    assert.deepEqual([state, node], ["Started", "n2"]);
  });

  it("goes where a person forces it, whatever the age is there", () => {
    const dataTimes = { n1: Infinity, n2: minute, n3: hour };
    assert.equal(after({ dataTimes, oldestData: hour, forcedTo: "n2" }).node, "n2");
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

  it("restarts on its own node when that returns before it has another one, whatever is preferred", () => {
    const record = { state: "Recovery", since: -60_000 } as const;
    const back = { nodes: { n1: node() }, record };
    assert.equal(after({ dataTimes: { n1: Infinity, n2: hour, n3: hour }, group: "g" }, back).node, "n1");
  });
});

describe("a guest whose start from a copy is delayed until newer data return", () => {
  const command = { uid: "first", data: { sequence: minute } };
  const commandOf = (change) =>
    after(
      { dataTimes: { n1: minute, n2: hour }, running: false, ...change },
      { nodes: { n1: node() }, record: { command } },
    ).command;

  it("loses the permission to use the copy", () => assert.equal(commandOf({}).data?.sequence, undefined));
  it("keeps it if a forced Migration has accepted that copy", () =>
    assert.deepEqual(commandOf({ isForced: true }), command));
});

describe("a guest whose only usable copy is on a node that cannot run it", () => {
  const given = { dataTimes: { n1: 0, n2: 0, n3: hour }, unfitNodes: ["n3"], oldestData: hour };

  it("has it sent to a node with no copy, or with one that is too old", () => {
    for (const n2 of [0, minute]) {
      const { state, node, target, command } = after({ ...given, dataTimes: { ...given.dataTimes, n2 } });
      assert.deepEqual([state, node, target, command.data], ["Relocate", "n3", "n2", { sequence: hour }]);
    }
  });

  it("waits if the copy needs consent, or only the node of its last run is eligible", () => {
    assert.equal(after({ ...given, oldestData: hour + 1 }).state, "Recovery");
    assert.equal(after({ ...given, ranOn: "n2" }).state, "Recovery");
  });

  it("counts attempts for one holder and target", () => {
    for (const other of [{ holder: "n4" }, { target: "n4" }]) {
      const forwarding = { failover: { from: "n1" }, holder: "n3", target: "n2", attempts: 9, ...other };
      assert.equal(after(given, { record: { state: "Recovery", since: -5_000, forwarding } }).forwarding.attempts, 1);
    }
  });

  it("retries after a pause", () => {
    const forwarding = { failover: { from: "n1" }, holder: "n3", target: "n2", attempts: 9 };
    const stateSince = (since) => after(given, { record: { state: "Recovery", since, forwarding } }).state;
    assert.deepEqual([stateSince(-5_000), stateSince(-600_000)], ["Recovery", "Relocate"]);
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
    const record = { command: { uid: "0.1", action: "Start", data: { sequence: minute } } };
    const dataTimes = { n1: minute, n2: 0, n3: minute };
    assert.equal(after({ dataTimes, result, running: false }, { ...online, record }).target, "n3");
  });

  it("is placed again when its agent refuses the data, after the nodes have reported", () => {
    const result = { uid: "0.1", outcome: "WrongData", nodeName: "n1" };
    const dataTimes = { n1: minute, n2: hour, n3: Infinity };
    assert.equal(after({ dataTimes, result, running: false }, online).state, "Recovery");
    const { node, command } = after({ dataTimes }, { ...online, record: { state: "Recovery", since: -60_000 } });
    assert.deepEqual([node, command.data], ["n3", { newest: true }]);
  });

  it("gets older data only from Recovery, which avoids the node of a failed start", () => {
    const dataTimes = { n1: minute, n2: minute, n3: 0 };
    const result = { uid: "0.1", outcome: "Ok", nodeName: "n1" };
    const moving = { state: "Relocate", target: "n2", command: { uid: "0.1", action: "Relocate", target: "n2" } };
    const moved = after({ dataTimes, result, running: false }, { ...online, record: moving });
    assert.deepEqual(moved.command.data, { newest: true });
    const nodeAfter = (...triedNodes) =>
      after({ dataTimes, group: "g" }, { ...online, record: { state: "Recovery", since: -60_000, triedNodes } }).node;
    assert.deepEqual([nodeAfter("n1"), nodeAfter("n2"), nodeAfter("n1", "n2")], ["n2", "n1", "n2"]);
  });

  it("gets its newest data from a node in maintenance", () => {
    const nodes = { n1: node(), n3: node({ maintenance: true, agentMode: "Maintenance" }) };
    const record = { state: "Recovery", since: -60_000 };
    const moves = after({ dataTimes: { n1: minute, n2: hour, n3: Infinity }, group: "g" }, { nodes, record });
    assert.deepEqual([moves.state, moves.node, moves.target], ["Relocate", "n3", "n2"]);
  });

  it("waits for the end of its backoff before that node tries again, and takes no older copy meanwhile", () => {
    const nodes = { n1: node(), n3: node({ maintenance: true, agentMode: "Maintenance" }) };
    const stateAfter = (notBefore) => {
      const record = { state: "Recovery", since: -60_000, moveBackoff: { failures: 1, notBefore } };
      return after({ dataTimes: { n1: minute, n2: hour, n3: Infinity } }, { nodes, record }).state;
    };
    assert.deepEqual([stateAfter(Infinity), stateAfter(-1)], ["Recovery", "Relocate"]);
  });

  it("is not started on disks that only a restored status takes for the newest", () => {
    const given = { nodes: { n1: node({ guests: new Set() }) }, record: { state: "RequestStart" } };
    assert.equal(after({ dataTimes: { n1: "Outdated", n2: Infinity }, running: false }, given).state, "Recovery");
  });

  it("leaves a full storage only if it does not work there", () => {
    const dataTimes = { n1: "Full", n2: hour };
    assert.equal(after({ dataTimes }, online).state, "Started");
    assert.equal(after({ dataTimes, isUnready: true }, online).state, "RequestStop");
  });

  it("leaves a failed storage only if another node has a usable copy", () => {
    assert.equal(after({ dataTimes: { n1: "StorageFailed", n2: hour } }, online).state, "RequestStop");
    assert.equal(
      after({ dataTimes: { n1: "StorageFailed", n2: hour }, oldestData: hour + 1 }, online).state,
      "Started",
    );
  });

  it("is not moved by a request between two nodes that lack its newest data", () => {
    const requests = [{ id: "m", op: "move", guest: "web", target: "n2", mode: "restart" }];
    const { refused } = after({ dataTimes: { n1: hour, n2: minute, n3: Infinity } }, { ...online, requests });
    assert.deepEqual(refused, [{ id: "m", refusal: "data-elsewhere", because: "n3" }]);
  });

  it("returns to its newest data while it is stopped", () => {
    const stopped = { dataTimes: { n1: hour, n2: minute, n3: Infinity }, requested: "Stopped", running: false };
    assert.equal(after(stopped, { ...online, record: { state: "Stopped", since: -60_000 } }).node, "n3");
  });
});

describe("a node that cannot start a guest", () => {
  const online = { nodes: { n1: node() } };

  it("does not get it in a recovery", () => {
    assert.equal(after({ group: "g", unfitNodes: ["n2"] }).node, "n3");
    assert.equal(after({ unfitNodes: ["n2", "n3"] }).state, "Recovery");
  });

  it("does not receive it by failback, but keeps it if it is already there", () => {
    assert.equal(after({ group: "g", unfitNodes: ["n2"] }, online).target, "n3");
    assert.equal(after({ group: "g", unfitNodes: ["n1", "n2", "n3"] }, online).state, "Started");
  });

  it("includes one on which the guest has just crashed", () => {
    const record = { crashed: true, triedNodes: ["n2", "n3"] } as const;
    assert.equal(after({ group: "g" }, { ...online, record }).state, "Started");
  });
});
