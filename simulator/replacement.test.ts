/** The dead host of a pair is removed, with the real controllers and agents. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { CLUSTER_NODES, CLUSTERS, findCondition, GUESTS, HA_RESOURCES, REPLICATION_JOBS } from "../crds/index.ts";
import { change, remove } from "./administration.ts";
import { parseScenario } from "./scenario.ts";
import { World } from "./world.ts";

const power = (on: boolean) => ({ op: "node.power", node: "n1", on });
const SPLIT = { op: "network.pair", nodes: ["n1", "n2"], up: false };
const AFTERWARDS = {
  "stays off": [],
  "boots against the confirmation": [power(true)],
  "boots without reaching the survivor": [power(true), SPLIT],
  "boots and reaches only the QDevice": [
    power(true),
    SPLIT,
    { op: "api.reach", nodes: ["n1"], controllers: false, up: false },
  ],
};

async function pair(guest = {}) {
  const host = { power: true, network: true };
  const services = { vm101: { node: "n1", want: "started", volumes: 1, jobs: { n2: {} }, ...guest } };
  const world = await World.make(
    parseScenario({
      setup: { nodes: { n1: host, n2: host }, services },
      cluster: { qdevice: true },
      steps: [],
      step_times: [],
    }),
  );
  const { api, corosync, time } = world;
  const members = () => corosync.loaded("n2")?.config.nodes.map(({ name, votes }) => `${name} ${votes}`);
  world.begin();
  await time.runUntil(20_000);
  return { world, api, corosync, time, members };
}

for (const [what, afterwards] of Object.entries(AFTERWARDS))
  test(`the survivor keeps its guest when the removed host ${what}`, async () => {
    const { world, api, corosync, time, members } = await pair();
    world.inject(power(false));
    await time.runUntil(70_000);
    remove(world, CLUSTER_NODES, "n1");
    await time.runUntil(90_000);
    assert.deepEqual(members(), ["n1 1", "n2 1"]);
    const [before] = api.all(GUESTS);
    change(world, CLUSTER_NODES, "n1", { spec: { detach: { confirm: "n1" } } });
    await time.runUntil(91_000);
    for (const op of afterwards) world.inject(op);
    await time.runUntil(159_000);
    assert.deepEqual([members(), corosync.membership("n2").quorate], [["n2 1"], true]);
    const [{ status }] = api.all(GUESTS);
    assert.deepEqual([status.nodeName, status.state, status.run], ["n2", "Running", before.status.run]);
    world.finish();
    assert.equal(world.recorder.violation, undefined);
  });

test("a host that is cut off during its forced removal keeps its vote while it has guests", async () => {
  const { world, api, time, members } = await pair({ prefers_availability: true });
  world.inject({ op: "api.reach", nodes: ["n1"], controllers: false, up: false });
  await time.runUntil(50_000);
  change(world, CLUSTER_NODES, "n1", { spec: { removalPolicy: "Force", detach: { confirm: "n1" } } });
  world.inject({ op: "node.network", node: "n1", up: false });
  while (api.all(GUESTS)[0].status.nodeName === "n1") {
    assert.deepEqual([members(), time.now < 150_000], [["n1 1", "n2 1"], true]);
    await time.runUntil(time.now + 250);
  }
  await time.runUntil(time.now + 30_000);
  assert.deepEqual(members(), ["n2 1"]);
  world.finish();
  assert.equal(world.recorder.violation, undefined);
});

test("after a restore of etcd from before the removal, the named command lets HA resume", async () => {
  const { world, api, time, members } = await pair();
  const removeDeadHost = () => {
    change(world, CLUSTER_NODES, "n1", { spec: { detach: { confirm: "n1" } } });
    remove(world, CLUSTER_NODES, "n1");
  };
  const restore = () => findCondition(api.all(CLUSTERS)[0], "StoreWentBack");
  world.inject({ op: "store.backup" });
  world.inject(power(false));
  await time.runUntil(70_000);
  removeDeadHost();
  await time.runUntil(90_000);
  world.inject({ op: "store.restore" });
  await time.runUntil(110_000);
  removeDeadHost();
  await time.runUntil(114_000);
  assert.match(restore().message, /kubectl quorate confirm-off n1/);
  await time.runUntil(190_000);
  const [{ status }] = api.all(GUESTS);
  assert.deepEqual([restore().status, members(), status.nodeName, status.state], ["False", ["n2 1"], "n2", "Running"]);
  world.finish();
  assert.equal(world.recorder.violation, undefined);
});

async function pairWithoutJobs() {
  const made = await pair();
  for (const { metadata } of made.api.all(REPLICATION_JOBS)) remove(made.world, REPLICATION_JOBS, metadata.name);
  await made.time.runUntil(50_000);
  return made;
}

for (const [what, edit] of Object.entries({
  deleted: (world) => remove(world, CLUSTER_NODES, "n2"),
  detached: (world) => change(world, CLUSTER_NODES, "n2", { spec: { detach: { confirm: "n2" } } }),
  "left without a vote": (world) => change(world, CLUSTER_NODES, "n2", { spec: { votes: 0 } }),
}))
  test(`the survivor stays quorate if a host is ${what} in the moment of its death`, async () => {
    const { world, corosync, time } = await pairWithoutJobs();
    world.inject({ op: "node.power", node: "n2", on: false });
    edit(world);
    await time.runUntil(80_000);
    assert.equal(corosync.membership("n1").quorate, true);
    world.finish();
    assert.equal(world.recorder.violation, undefined);
  });

test("the survivor stays quorate if a blocked removal is forced in the moment of the host's death", async () => {
  const { world, corosync, time } = await pair();
  change(world, HA_RESOURCES, "vm101", { spec: { state: "Ignored" } });
  await time.runUntil(30_000);
  remove(world, CLUSTER_NODES, "n1");
  await time.runUntil(50_000);
  assert.notEqual(corosync.loaded("n2").config.qdevice, undefined);
  world.inject(power(false));
  change(world, CLUSTER_NODES, "n1", { spec: { removalPolicy: "Force" } });
  await time.runUntil(80_000);
  assert.equal(corosync.membership("n2").quorate, true);
  world.finish();
});

test("a renewal from the time when the change was held does not take the QDevice out", async () => {
  const { world, corosync, time } = await pairWithoutJobs();
  const reach = (up) => world.inject({ op: "api.reach", nodes: ["n1"], controllers: false, up });
  reach(false);
  await time.runUntil(65_000);
  change(world, CLUSTER_NODES, "n2", { spec: { votes: 0 } });
  await time.runUntil(80_000);
  world.inject({ op: "node.power", node: "n2", on: false });
  await time.runUntil(80_500);
  reach(true);
  await time.runUntil(110_000);
  assert.equal(corosync.membership("n1").quorate, true);
  world.finish();
});

test("a host that died just as the QDevice was taken out is removed under an override", async () => {
  const { world, corosync, time } = await pairWithoutJobs();
  remove(world, CLUSTER_NODES, "n2");
  while (corosync.loaded("n1").config.qdevice !== undefined) await time.runUntil(time.now + 10);
  world.inject({ op: "node.power", node: "n2", on: false });
  await time.runUntil(80_000);
  assert.equal(corosync.membership("n1").quorate, false);
  world.inject({ op: "quorum.override", expected_votes: 1, seconds: 60 });
  await time.runUntil(100_000);
  assert.equal(corosync.loaded("n1").config.nodes[1].votes, 1);
  change(world, CLUSTER_NODES, "n2", { spec: { detach: { confirm: "n2" } } });
  await time.runUntil(180_000);
  const { nodes, expectedVotes } = corosync.loaded("n1").config;
  assert.deepEqual([nodes.length, expectedVotes, corosync.membership("n1").quorate], [1, undefined, true]);
  world.finish();
  assert.equal(world.recorder.violation, undefined);
});
