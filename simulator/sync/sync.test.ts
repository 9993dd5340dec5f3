/** Synchronous replication with the shipped agents and controllers. The long form has each fault at each step. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { LONG, share } from "../../lib/testing/long.ts";
import { World } from "../world.ts";
import { syncFaults } from "./faults.ts";
import { SYNC_STEPS } from "./links.ts";
import { api, deleteJob, drain, link, of, play, pool, power, service, violations } from "./testing.ts";

test("a failover prefers the copy in sync, loses nothing, and the job joins again in reverse", async () => {
  const jobs = { node2: { interval: 5 }, node3: { schedule: "daily", synchronous: "Continue" } };
  const { start, records, claims } = await play({ 25: power("node1"), 50: power("node1", true) }, 90, {
    guest: { jobs },
  });
  assert.deepEqual([start, claims], [["node3", 0], [true]]);
  assert.ok(records.at(-1).t < 65);
  assert.partialDeepStrictEqual(records.at(-1), { state: "InSync", node: "node3", target: "node1" });
});

test("a guest continues within 5 s of losing its target, and the next failover is not reported as lossless", async () => {
  const { start, records, claims, kept } = await play({ 25: link(false), 35: power("node1") }, 65);
  assert.ok(records.find(({ reason }) => reason === "TargetFailed").t < 30);
  assert.ok(start[1] > 0 && start[1] < 10);
  assert.deepEqual([claims, kept.length], [[false], 0]);
});

test("with Pause, a guest writes nothing until its target is in sync again", async () => {
  const pause = { synchronous: "Pause" };
  const lost = await play({ 25: link(false), 40: power("node1") }, 65, pause);
  assert.deepEqual([lost.start, lost.reasons], [["node2", 0], []]);
  if (!LONG) return;
  const away = { 25: power("node2"), 35: power("node2", true) };
  const back = await play({ ...away, 80: power("node1") }, 110, pause);
  assert.deepEqual([back.start, back.reasons[0]], [["node2", 0], "TargetFailed"]);
  assert.ok(back.newest > lost.newest + 10, "it has resumed");
  const rejoining = await play({ ...away, 30: { op: "sync.at", step: "copy", ops: [power("node1")] } }, 110, pause);
  assert.deepEqual(rejoining.start, ["node2", 0]);
});

for (const [defect, steps] of Object.entries({
  "sync-records-after-resume": { 20: link(false) },
  "sync-reconnects": {
    20: [api(false), power("node2")],
    22: power("node2", true),
    41: power("node2"),
    43: power("node2", true),
  },
  "sync-skips-flush": {},
}))
  test(`the planted defect ${defect} is found`, async () => {
    assert.equal(violations((await play(steps, 70, { defect })).events)[0]?.kind, "sync.write-missing");
  });

if (LONG) {
  // By default, a guest keeps running on an isolated source, and an unconfirmed copy can need consent.
  const disposable = { prefers_availability: true };
  for (const [name, steps, until = 80, guest = {}] of [
    [
      "is isolated, but reaches the API server",
      { 25: [{ op: "node.ring", node: "node1", up: false }, link(false)] },
      80,
      disposable,
    ],
    [
      "is isolated without a keeper",
      {
        24: { op: "keeper.kill", node: "node1", restart: false },
        25: [{ op: "node.ring", node: "node1", up: false }, link(false)],
      },
    ],
    ["loses its pool, and is drained", { 40: pool("lose", "node1"), 45: drain("node1") }, 190],
    ["loses its pool, and a volume grows", { 40: pool("lose", "node1"), 42: { op: "volume.grow", service } }, 170],
    ["loses its pool, and its job", { 40: pool("lose", "node1"), 45: deleteJob }, 170],
    ["hangs, is drained, and dies", { 40: pool("suspend", "node1"), 42: drain("node1"), 70: power("node1") }, 130],
    ["loses its pool", { 25: { op: "pool.lose", node: "node1" } }, 140],
    [
      "dies during a long outage of the API server",
      { 25: api(false), 70: power("node1"), 75: api(true) },
      140,
      disposable,
    ],
    [
      "dies after both agents have restarted",
      {
        22: ["node1", "node2"].map((node) => ({ op: "agent.kill", node })),
        27: ["node1", "node2"].map((node) => ({ op: "agent.ensure", node })),
        45: power("node1"),
      },
    ],
  ])
    test(`nothing is lost when the source ${name}`, async () => {
      const { start, reasons } = await play(steps, until, { guest });
      assert.deepEqual([start, reasons.filter((reason) => reason !== "JoinFailed")], [["node2", 0], []]);
    });

  const third = {
    guest: { jobs: { node2: { schedule: "daily", synchronous: "Continue" }, node3: { schedule: "daily" } } },
  };
  const atPromotion = (...ops) => ({ op: "sync.at", step: "promote", ops });
  const five = { ...third, nodes: { node4: { power: true, network: true }, node5: { power: true, network: true } } };

  for (const [name, steps] of Object.entries({
    "both hosts were down": { 40: [power("node1"), power("node2")] },
    "the source continued alone, and lost its disks": {
      40: power("node2"),
      50: pool("lose", "node1"),
      51: pool("mend", "node1", { empty: true }),
      52: power("node1"),
      55: power("node1", true),
    },
    "the target failed during its promotion": { 39: atPromotion(power("node2")), 40: power("node1") },
  }))
    test(`the clones become recovery points after a start from an older copy, when ${name}`, async () => {
      const { start, newest, kept, claims, state } = await play({ ...steps, 130: power("node2", true) }, 170, {
        ...five,
        guest: { ...five.guest, ...disposable },
      });
      assert.deepEqual([start[0], claims, state], ["node3", [false], "InSync"]);
      assert.equal(kept.filter((record) => record > newest - start[1] + 20).length, 2, `${kept}`);
    });

  test("a target that returns to a healthy source keeps no recovery point", async () => {
    const { kept, records } = await play({ 25: power("node2"), 60: power("node2", true) }, 90);
    assert.deepEqual([kept, records.at(-1).state], [[], "InSync"]);
    assert.ok(records.at(-1).t < 75);
  });

  test("a job joins soon after the pool of its new target is back", async () => {
    for (const op of ["lose", "fill"]) {
      const steps = { 25: [power("node1"), pool(op, "node1")], 50: power("node1", true), 200: pool("mend", "node1") };
      assert.equal((await play(steps, 220)).state, "InSync");
    }
  });

  test("of two failovers, only the one from a copy in sync is lossless", async () => {
    assert.deepEqual((await play({ 25: power("node1"), 70: power("node2") }, 110, five)).claims, [true, false]);
  });

  test("a failover is not reported as lossless after the synchronous target has refused the start", async () => {
    assert.deepEqual((await play({ 25: power("node1"), 30: pool("fill", "node2") }, 150, third)).claims, [false]);
  });

  for (const [name, steps, node] of [
    ["a failover", { 25: power("node1"), 150: power("node1", true) }, "node2"],
    [
      "a growth, when the join fails",
      { 24: { op: "sync.at", step: "left", ops: [link(false)] }, 25: { op: "volume.grow", service }, 150: link(true) },
      "node1",
    ],
  ])
    test(`with Pause, a guest waits for its target after ${name}`, async () => {
      const { start, newest } = await play({ ...steps, 200: power(node) }, 240, { synchronous: "Pause" });
      assert.ok(start[1] === 0 && newest > 40 && newest < 110, `${start} ${newest}`);
    });

  test("with two hosts and a QDevice, either host may fail, and a cut between them loses nothing", async () => {
    const two = { qdevice: true };
    assert.deepEqual((await play({ 25: power("node1") }, 90, two)).start, ["node2", 0]);
    const { records, state } = await play({ 25: power("node2"), 60: power("node2", true) }, 100, two);
    assert.ok(state === "InSync" && records.find(({ reason }) => reason === "TargetFailed").t < 40);
    const cut = { 25: [{ op: "network.pair", nodes: ["node1", "node2"], up: false }, link(false)] };
    assert.equal((await play(cut, 90, two)).reasons[0], "TargetFailed");
    const guest = { node: "node2", jobs: { node1: { schedule: "daily", synchronous: "Continue" } } };
    assert.deepEqual((await play(cut, 60, { ...two, guest })).start, ["node2", 0]);
    assert.deepEqual((await play(cut, 120, { ...two, guest: { ...guest, ...disposable } })).start, ["node1", 0]);
  });

  test("a mirror runs beside a session, and a promotion loses nothing", async () => {
    const at = (site) => ({ power: true, network: true, site });
    const nodes = { node1: at("a"), node2: at("a"), node3: at("a"), b1: at("b"), b2: at("b") };
    const steps = { 60: { op: "promote", site: "b", service }, 130: { op: "promote", site: "a", service } };
    const { start, records, state, kept } = await play(steps, 220, { nodes, guest: { mirror: { interval: 10 } } });
    assert.ok(records.every(({ t, reason }) => t >= 60 || reason === undefined));
    assert.deepEqual([start, state, kept], [["node1", 0], "InSync", []]);
  });

  test("a guest that is paused while it shuts down for a promotion joins again", async () => {
    const at = (site) => ({ power: true, network: true, site });
    const nodes = { node1: at("a"), node2: at("a"), node3: at("a"), b1: at("b"), b2: at("b") };
    const failure_model = { start_failures: 0, move_failures: 0, cannot_stop: false, stops_after: 58 };
    const guest = { mirror: { interval: 10 }, failure_model };
    const steps = { 45: { op: "promote", site: "b", service }, 47: power("node2"), 50: power("node2", true) };
    const { records, state } = await play(steps, 100, { nodes, guest, synchronous: "Pause" });
    assert.deepEqual([records.at(-1).t > 50, state], [true, "InSync"]);
  });

  test("clones outrank another job's snapshots after a long outage of the API server", async () => {
    const guest = { ...disposable, jobs: { ...third.guest.jobs, node3: { interval: 5 } } };
    const { start, claims } = await play({ 25: api(false), 70: power("node1"), 75: api(true) }, 140, { guest });
    assert.deepEqual([start, claims], [["node2", 0], [false]]);
  });

  test("the clones of a rebooted target are no older than its snapshots", async () => {
    const guest = { max_data_age: 30, jobs: { node2: { interval: 5, synchronous: "Continue" } } };
    const { start } = await play({ 40: [power("node1"), power("node2")], 45: power("node2", true) }, 100, { guest });
    assert.ok(start[0] === "node2" && start[1] <= 1, `${start}`);
  });

  const slow = (seconds) => ({ ...link(true), seconds });
  test("the deletion of its job frees a guest without a majority, and ends a join", async () => {
    const alone = await play({ 25: [power("node2"), power("node3")], 60: deleteJob }, 70);
    assert.deepEqual(alone.reasons, ["Inactive"]);
    const joining = await play({ 25: link(false), 30: slow(100), 50: deleteJob }, 55);
    assert.equal(joining.state, undefined);
  });

  for (const [name, steps] of Object.entries({
    "a renewal": {
      24: slow(4),
      25: api(false),
      65: api(true),
      66: { op: "sync.at", step: "replicate", ops: [power("node1")] },
    },
    "a move away from a failed target": {
      40: link(false),
      50: { op: "service.move", service, target: "node3", mode: "live" },
      70: power("node1"),
    },
  }))
    test(`with Pause, nothing is lost when the source dies during ${name}`, async () => {
      assert.deepEqual((await play(steps, 170, { synchronous: "Pause" })).start, ["node2", 0]);
    });

  test("a target whose agent does not know the mode gets ordinary runs", async () => {
    const run = async (scenario) => {
      const world = await World.make(scenario);
      world.disks.sync.peers.get = () => undefined;
      return world.run();
    };
    const { reasons, start, claims } = await play({ 50: power("node1") }, 80, { run });
    assert.deepEqual([new Set(reasons), start[0], claims], [new Set(["JoinFailed"]), "node2", [false]]);
  });

  test("a move that its node refuses for a lost pool ends", async () => {
    const steps = { 22: drain("node2"), 28: power("node1"), 35: pool("lose", "node2"), 70: pool("mend", "node2") };
    const { events, start, newest } = await play(steps, 150);
    assert.ok(of(events, "move.fail").length > 0);
    assert.ok(start[1] === 0 && newest > 20);
  });

  test("a target in maintenance passes its data on", async () => {
    const steps = { 22: drain("node2"), 28: power("node1") };
    assert.deepEqual((await play(steps, 90)).start, ["node3", 0]);
  });

  test("unconfirmed clones on a node in maintenance are forwarded, like any newest copy", async () => {
    const outage = { 22: drain("node2"), 25: api(false), 70: power("node1"), 75: api(true) };
    const { start, claims } = await play(outage, 160, { guest: disposable });
    assert.deepEqual([start, claims], [["node3", 0], [false]]);
  });

  const add = { op: "volume.add", service };
  const toThird = (up) => ({ ...link(up), node: "node3" });
  for (const [name, steps] of Object.entries({
    "a new volume": { 55: toThird(false), 60: add },
    "a volume that is added again": {
      25: { op: "volume.remove", service },
      55: toThird(false),
      60: { ...add, name: "disk-1" },
    },
  }))
    test(`a guest is in sync while ${name} waits for another job`, async () => {
      const options = { guest: { hot_plug: true, jobs: { ...third.guest.jobs, node3: { interval: 10 } } } };
      const plugged = await play({ ...steps, 120: toThird(true), 180: power("node1") }, 210, options);
      assert.deepEqual([plugged.start, plugged.claims], [["node2", 0], [true]]);
      assert.ok(of(plugged.events, "data.plug").at(-1).t > 120);
      const back = { 130: [power("node1", true), toThird(true)], 170: { ...move("live"), target: "node1" } };
      const lost = await play({ ...steps, 100: power("node1"), ...back, 250: power("node1") }, 280, options);
      assert.deepEqual(
        [lost.start, lost.claims],
        [
          ["node2", 0],
          [true, true],
        ],
      );
    });

  test("a power loss of both hosts loses no flushed write", async () => {
    const { start } = await play({ 40: [power("node1"), power("node2")], 45: power("node2", true) }, 130);
    assert.ok(start[0] === "node2" && start[1] <= 1, `${start}`);
  });

  const others = (op) => ["node2", "node3"].map((node) => ({ ...op, node }));
  const restore = { op: "store.restore" };
  const confirmOff = { op: "node.confirm-off", node: "node1" };
  for (const [name, steps] of Object.entries({
    "at once": { 36: [restore, api(true)] },
    "after a minute": { 95: [restore, api(true)] },
    "while all hosts are off": {
      36: [...others(power("")), { op: "leader.crash", seconds: 5, standby: false }],
      38: [restore, api(true)],
      40: others(power("", true)),
    },
  }))
    test(`a record that is restored ${name}, with the source dead, causes no lossless claim`, async () => {
      const cut = [link(false), api(false, { nodes: ["node2"], controllers: false })];
      const { start } = await play(
        { 160: confirmOff, 24: cut, 25: { op: "store.backup" }, 35: power("node1"), ...steps },
        220,
      );
      assert.ok(start[0] === "node2" && start[1] > 0, `${start}`);
    });

  const want = (state) => ({ op: "service.want", service, state });
  for (const [name, steps, shows] of [
    [
      "a live migration to the target",
      { 25: { op: "service.move", service, target: "node2", mode: "live" } },
      "data.resume",
    ],
    [
      "a live migration elsewhere",
      { 25: { op: "service.move", service, target: "node3", mode: "live" } },
      "data.resume",
    ],
    ["a move by restart", { 25: { op: "service.move", service, target: "node2", mode: "restart" } }, "move.ok"],
    ["a hot-plug", { 25: { op: "volume.add", service } }, "data.plug"],
    ["a growth", { 25: { op: "volume.grow", service } }],
    ["a storage move", { 25: { op: "volume.move", service, storage: "fast" } }, "data.moved"],
    [
      "a restore",
      {
        20: { op: "snapshot.take", service },
        25: want("stopped"),
        35: { op: "snapshot.restore", service },
        50: want("started"),
      },
    ],
    ["a long outage of the API server", { 25: api(false), 65: api(true) }],
  ])
    test(`a guest leaves once for ${name}, and joins again`, async () => {
      const { events, reasons, state, kept } = await play(steps, 120, {
        synchronous: shows === "data.resume" || shows === "data.moved" ? "Continue" : "Pause",
        guest: { hot_plug: true },
      });
      assert.deepEqual([reasons.length, state, kept], [1, "InSync", []], `${reasons}`);
      if (shows !== undefined) assert.deepEqual(reasons, ["OtherOperation"]);
      assert.ok(shows === undefined || of(events, shows).length > 0);
    });

  test("snapshots and backups leave a guest in sync, and a deleted job leaves no record", async () => {
    const steps = {
      25: { op: "snapshot.take", service },
      30: { op: "backup.take", service },
      60: { op: "job.delete", service, target: "node2" },
    };
    const { reasons, state } = await play(steps, 100);
    assert.deepEqual([reasons, state], [["Inactive"], undefined]);
  });

  const move = (mode) => ({ op: "service.move", service, target: "node2", mode });
  const restart = { 35: want("stopped"), 45: want("started") };
  const away = { 25: power("node2"), ...restart, 80: power("node2", true) };

  test("leftover clones of an earlier run do not replace the disks that a move sends", async () => {
    const running = await play({ 25: link(false), ...restart, 80: [link(true), move("restart")] }, 130);
    assert.deepEqual(running.start, ["node2", 0]);
    const stopped = await play({ ...away, 70: want("stopped"), 100: move("restart"), 120: want("started") }, 150);
    assert.deepEqual(stopped.start, ["node2", 0]);
  });

  test("leftover clones of an earlier run affect neither a failover nor a join", async () => {
    const { start } = await play({ ...away, 79: { op: "sync.at", step: "prepare", ops: [power("node1")] } }, 160);
    assert.ok(start[0] === "node2" && start[1] <= 1, `${start}`);
    assert.equal((await play({ ...away, 70: want("stopped"), 105: want("started") }, 130)).state, "InSync");
  });

  test("leftover clones do not roll back the disks of an interrupted live migration", async () => {
    const dies = { op: "migration.at", step: "handOver", ops: [power("node1")] };
    const { start } = await play({ 25: link(false), 59: dies, 60: [link(true), move("live")] }, 120);
    assert.deepEqual(start, ["node2", 0]);
  });

  test("a join waits until a recreated Cluster is adopted", async () => {
    const steps = { 25: { op: "objects.reapply", kind: "Cluster" }, 30: link(false), 40: link(true) };
    for (const synchronous of ["Continue", "Pause"]) {
      const { reasons, state } = await play({ ...steps, 60: { op: "cluster.adopt" } }, 90, { synchronous });
      assert.deepEqual([reasons.includes("JoinFailed"), state], [false, "InSync"]);
    }
  });

  const stepsOf = (row) => share(SYNC_STEPS, { row, always: ["promote"] });
  // A Guest that is recreated during any failover stays down until a person has placed it.
  for (const [name, fault] of Object.entries(syncFaults(service)))
    for (const step of stepsOf(name).filter((step) => step !== "promote" || !fault.needsPerson))
      test(`${name} at ${step}`, async () => {
        const cause =
          step === "promote" ? { 25: power("node1"), 60: power("node1", true) } : { 25: link(false), 30: link(true) };
        const until = 150 + (fault.seconds ?? 0);
        const steps = { 24: [{ op: "store.backup" }, { op: "sync.at", step, ...fault }], ...cause };
        const { state } = await play(steps, until);
        if (!fault.needsPerson) assert.equal(state, "InSync");
      });
}
