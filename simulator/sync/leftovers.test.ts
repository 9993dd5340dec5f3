/** What becomes of the clones of an ended session, beside other operations. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { CLUSTER_NODES, DISK_INVENTORIES, GUESTS, REPLICATION_JOBS } from "../../crds/index.ts";
import { LONG } from "../../lib/testing/long.ts";
import { change } from "../administration.ts";
import { makeWorld } from "../make-world.ts";
import { World } from "../world.ts";
import { deleteJob, link, of, play, pool, power, service } from "./testing.ts";

const want = (state) => ({ op: "service.want", service, state });
const move = (target) => ({ op: "service.move", service, target, mode: "restart" });
/** Counts the recovery points made from clones. Those up to record `after` are snapshots, by default of the join. */
const ofClones = (kept, after = 15) => kept.filter((record) => record > after).length;
const up = { power: true, network: true };
const third = {
  guest: { jobs: { node2: { schedule: "daily", synchronous: "Continue" }, node3: { schedule: "daily" } } },
};
const five = { ...third, nodes: { node4: up, node5: up } };

if (LONG)
  test("clones that are set aside leave the snapshots of a move without a job", async () => {
    const away = { 25: link(false), 32: { ...deleteJob, keep: true }, 35: want("stopped"), 45: want("started") };
    assert.deepEqual((await play({ ...away, 60: [link(true), move("node2")] }, 100)).start, ["node2", 0]);
  });

const sourceIsDestroyed = [power("node1"), pool("lose", "node1")];
const sitePower = (site, on) => ({ op: "site.power", site, on });
const promote = (site, unplanned = false) => ({ op: "promote", site, service, unplanned });
const [a, b] = ["a", "b"].map((site) => ({ ...up, site }));
const mirrored = { nodes: { node1: a, node2: a, node3: a, b1: b, b2: b }, guest: { mirror: { interval: 30 } } };
/** Only the clones have the records after 30. */
const siteIsLost = { 45: [sitePower("a", false), pool("lose", "node1")], 48: promote("b", true) };
const afterLastMirrorRun = (kept) => kept.filter((record) => record > 35 && record < 45).length;

const siteReturns = {
  ...siteIsLost,
  55: [sitePower("a", true), power("node1")],
  62: { op: "node.confirm-off", node: "node1" },
};

test("a demotion keeps the clones that have the last writes of a site", async () => {
  assert.equal(afterLastMirrorRun((await play(siteReturns, 80, mirrored)).kept), 2);
});

const runNow = { op: "job.run", service, target: "node2" };
const fullRun = (seconds) => ({ 21: { ...link(true), seconds, only_full: true }, 22: runNow });
/** Makes a change that no operation of a scenario can make. */
const changed = (act) => async (scenario) => {
  const world = await World.make(scenario);
  world.time.at(20_000, () => act(world));
  return world.run();
};
const setAside = (count) =>
  changed((world) => {
    for (const { snapshots } of [...world.disks.pool("node1").volumes.values()].slice(-count)) snapshots.length = 0;
    const job = world.api.all(REPLICATION_JOBS).find(({ spec }) => spec.targetNodeName === "node2");
    change(world, REPLICATION_JOBS, job.metadata.name, { spec: { setAsideOnNodeName: "node2" } });
  });

test("clones become recovery points before their copies are set aside", async () => {
  // The failover first waits two minutes for the target.
  const { kept, start } = await play({ ...fullRun(600), 30: sourceIsDestroyed }, 175, { ...third, run: setAside(2) });
  assert.deepEqual([start[0], ofClones(kept)], ["node3", 2]);
});

if (LONG) {
  const withThird = { ...mirrored, guest: { ...mirrored.guest, ...third.guest } };
  const withoutTarget = [pool("mend", "node1", { empty: true }), sitePower("a", true), power("node2")];

  for (const [name, steps] of [
    ["during the demotion", { 55: withoutTarget, 100: power("node2", true), 140: promote("a") }],
    ["until after the failback", { 55: withoutTarget, 120: promote("a"), 160: power("node2", true) }],
    [
      "until a failback without a start",
      { 55: withoutTarget, 100: want("stopped"), 120: promote("a"), 160: power("node2", true) },
    ],
  ])
    test(`a site keeps the clones of a target that is away ${name}`, async () => {
      // The emptied source shares no snapshot with the target, so the clones stay sealed until their copy is set aside.
      const run = async (scenario) => {
        const world = await makeWorld(scenario);
        const spec = { setAsideOnNodeName: "node2" };
        world.time.at(190_000, () => change(world.clusters.get("a"), REPLICATION_JOBS, `${service}.node2`, { spec }));
        return world.run();
      };
      const { kept, start } = await play({ ...siteIsLost, ...steps, 195: { ...runNow, site: "a" } }, 220, {
        ...withThird,
        run,
      });
      assert.equal(afterLastMirrorRun(kept), 2, `started on ${start[0]}`);
    });

  for (const [name, steps] of [
    ["a planned", { 95: promote("a") }],
    ["an unplanned", { 85: sitePower("b", false), 90: promote("a", true) }],
  ])
    test(`${name} failback to the target keeps its clones`, async () => {
      const { kept, start } = await play({ ...siteReturns, ...steps }, 130, mirrored);
      assert.deepEqual([start[0], afterLastMirrorRun(kept)], ["node2", 2]);
    });

  test("a planned promotion leaves no recovery point", async () => {
    const { kept, start, state } = await play({ 45: promote("b"), 90: promote("a") }, 140, mirrored);
    assert.deepEqual([kept, start, state], [[], ["node1", 0], "InSync"]);
  });

  for (const synchronous of ["Continue", "Pause"])
    test(`a guest joins again after one copy is set aside (${synchronous})`, async () => {
      const steps = { ...fullRun(20), 90: power("node1") };
      const { kept, start, claims } = await play(steps, 120, { synchronous, run: setAside(1) });
      assert.deepEqual([ofClones(kept, 8), start, claims], [2, ["node2", 0], [true]]);
    });

  for (const [name, steps] of [
    // The target still reports synchronous writes of its other volume, so the older copy needs consent.
    ["its source is destroyed", { ...fullRun(30), 30: sourceIsDestroyed, 55: { op: "service.consent", service } }],
    ["both hosts lose power", { 30: [...sourceIsDestroyed, power("node2")], 70: power("node2", true) }],
  ])
    test(`clones become recovery points without their copy when ${name}`, async () => {
      const run = changed(({ disks }) => {
        const { volumes } = disks.pool("node2");
        volumes.delete([...volumes.keys()].at(-1));
      });
      const { kept, start, state } = await play(steps, 230, { ...five, run });
      assert.deepEqual([start[0], ofClones(kept, 22), state], ["node3", 2, "InSync"]);
    });

  const bothDie = { 40: [power("node1"), power("node2")] };
  const newDisks = { 60: [pool("mend", "node1", { empty: true }), power("node1", true)] };

  test("clones are kept when the guest returns to its source, stopped, from an older copy", async () => {
    const steps = { ...bothDie, ...newDisks, 100: want("stopped"), 115: move("node1"), 140: power("node2", true) };
    assert.equal(ofClones((await play(steps, 260, five)).kept), 2);
    assert.equal(ofClones((await play({ ...steps, 170: deleteJob }, 300, five)).kept), 2);
  });

  test("a pending volume that leaves the spec again does not cost the clones", async () => {
    const guest = { hot_plug: true, jobs: { ...third.guest.jobs, node2: { interval: 10, synchronous: "Continue" } } };
    const [add, remove] = ["add", "remove"].map((verb) => ({ op: `volume.${verb}`, service }));
    const steps = { 25: { ...link(false), node: "node3" }, 30: add, 70: remove, 110: power("node1") };
    const { start, claims } = await play(steps, 140, { guest });
    assert.deepEqual([start, claims], [["node2", 0], [true]]);
  });

  test("clones are kept when their Guest is recreated without its source", async () => {
    const steps = {
      40: [power("node1"), pool("lose", "node1")],
      58: { op: "objects.reapply", kind: "Guest", seconds: 10 },
    };
    await play({ ...steps, 39: power("node2"), 62: power("node2", true) }, 110);
    const run = async (scenario) => {
      const world = await World.make(scenario);
      const sealed = () => world.disks.sync.clones.get(`${service}@node2`).disks.map(({ content }) => content.number);
      return world.run().finally(() => assert.equal(ofClones(sealed()), 2));
    };
    await play({ 40: pool("lose", "node1"), 45: steps[58] }, 170, { run });
  });

  test("a guest is in sync during the long first copy of a new volume", async () => {
    const guest = { hot_plug: true, jobs: { node2: { interval: 5, synchronous: "Continue" } } };
    for (const seconds of [600, 60]) {
      const steps = { 25: { ...link(true), seconds, only_full: true }, 30: { op: "volume.add", service } };
      const { start, claims, events } = await play({ ...steps, 150: power("node1") }, 180, { guest });
      assert.deepEqual([start, claims], [["node2", 0], [true]]);
      assert.equal(of(events, "data.plug").length, seconds === 60 ? 1 : 0);
    }
  });

  test("a failover keeps the clones' writes beside a new volume that was copied within their session", async () => {
    const guest = {
      hot_plug: true,
      jobs: { node0: { schedule: "daily" }, node2: { interval: 30, synchronous: "Continue" } },
    };
    const slow = [
      { ...link(true), seconds: 40, only_full: true },
      { ...link(false), node: "node0" },
    ];
    const steps = { 25: slow, 30: { op: "volume.add", service }, 140: power("node1") };
    const { start, claims } = await play(steps, 170, { guest, nodes: { node0: { power: true, network: true } } });
    assert.deepEqual([start, claims], [["node2", 0], [true]]);
  });

  test("clones do not hold up the deletion of a job that once had their copy", async () => {
    const jobs = { node2: { interval: 10 }, node3: { schedule: "daily", synchronous: "Continue" } };
    const run = async (scenario) => {
      const world = await World.make(scenario);
      return world.run().finally(() => assert.equal(world.api.all(REPLICATION_JOBS).length, 1));
    };
    await play({ 25: move("node2"), 60: move("node3"), 110: deleteJob }, 150, { guest: { jobs }, run });
  });

  test("the recreation of a Guest on a healthy source leaves no recovery point", async () => {
    assert.deepEqual((await play({ 25: { op: "objects.reapply", kind: "Guest", seconds: 10 } }, 140)).kept, []);
  });

  test("the removal of a deleted guest's disks does not wait for its source", async () => {
    const run = async (scenario) => {
      const world = await World.make(scenario);
      const disks = () =>
        world.api.all(DISK_INVENTORIES).find(({ metadata }) => metadata.name === "node2").status.disks;
      world.time.at(45_000, () => {
        const [{ vmid, uid }] = disks();
        change(world, DISK_INVENTORIES, "node2", { spec: { remove: [{ vmid, uid }] } });
      });
      return world.run().finally(() => assert.deepEqual([disks(), world.disks.sync.clones.size], [[], 0]));
    };
    await play({ 25: { op: "objects.reapply", kind: "Guest", seconds: 100 } }, 65, { run });
  });

  /** node2 cannot promote its clones. */
  const nearlyFull = (at, act) => async (scenario) => {
    const world = await World.make(scenario);
    world.disks.sync.nearlyFull.add("node2");
    world.time.at(at * 1000, () => act(world));
    return world.run();
  };
  const freeSpace = ({ disks }) => disks.sync.nearlyFull.clear();
  /** Runs the command that the status of such an object names. */
  const giveUp = (type) => (world) => {
    const shown = JSON.stringify(world.api.all(type));
    const [, node, key, id] = /Free space.*? clusternode (\S+) .*?--overwrite (\S+)=(\w+)/.exec(shown);
    change(world, CLUSTER_NODES, node, { metadata: { annotations: { [key]: id } } });
  };

  test("a guest starts elsewhere if its target lacks space, whose clones become recovery points all the same", async () => {
    const run = nearlyFull(0, () => {});
    const { start, claims, kept, state } = await play({ 35: power("node1") }, 120, { ...third, run });
    assert.deepEqual([start[0], claims, ofClones(kept), state], ["node3", [false], 2, "InSync"]);
  });

  for (const [name, steps, act, expected] of [
    ["it can promote its clones", {}, freeSpace, [true, 0]],
    ["it can promote its sealed clones", { 25: link(false) }, freeSpace, [false, 0]],
    ["its clones are given up", {}, giveUp(GUESTS), [false, 0]],
  ])
    test(`a guest without another copy waits for a target that lacks space, until ${name}`, async () => {
      const { start, kept } = await play({ ...steps, 35: power("node1") }, 200, { run: nearlyFull(130, act) });
      assert.deepEqual([start[0], start[1] === 0, ofClones(kept)], ["node2", ...expected]);
    });
}
