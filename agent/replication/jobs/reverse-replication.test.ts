import assert from "node:assert/strict";
import { test } from "node:test";
import { systemClock } from "../../../lib/clock.ts";
import { ReverseReplication } from "./reverse-replication.ts";

/** The guest has gone to n2 as run 7, and has left two disks. */
function leftBehind() {
  const disk = () => ({ stamp: { run: 6 }, versions: [{ id: "moved", job: "100-2", stamp: { run: 6 } }] });
  const world = { run: 7, mayChange: true, disks: { root: disk(), data: disk() }, kept: [], pinned: [], fails: "" };
  const driver = {
    inspect: async ([{ volume }]) => [world.disks[volume]],
    replication: {
      rollBackWithRecoveryPoint: async ({ volume }, job) => {
        assert.notEqual(volume, world.fails);
        world.disks[volume].replicaOf = job;
        world.kept.push(volume);
        return `tank/${volume}`;
      },
    },
    recoveryPoints: {
      list: async () => world.kept.map((name) => ({ name })),
      destroy: async (name) => world.kept.splice(world.kept.indexOf(name), 1),
    },
  };
  const runs = new ReverseReplication({
    clock: systemClock,
    log: { warn: assert.fail },
    storages: { of: () => driver },
    onRemoved() {},
    host: { writeFileAtomic: async () => {}, removeFile: async () => {} },
    guest: () => ({ status: { run: { number: world.run }, reservedRun: world.reservedRun } }),
    report: async () => {},
    pinned: async () => world.pinned,
  });
  runs.expect(100, {
    guest: "web1",
    target: "n2",
    run: 7,
    replicated: ["root", "data"],
    left: async () => {},
    volumes: ["root", "data"].map((volume) => ({ vmid: 100, volume, storage: "tank" })),
    versions: { root: "moved", data: "moved" },
  });
  const arrives = (volume, run = 7) => {
    world.disks[volume].versions.push({ id: "back", job: "100-2", stamp: { run } });
    return runs.received(100);
  };
  return { world, runs, arrives, lists: (from = "n2") => runs.begins(100, from, () => world.mayChange) };
}

test("the disks that a migration left are recovery points until all volumes of its run are replicated back", async () => {
  const { world, lists, arrives } = leftBehind();
  await lists("n3");
  assert.deepEqual(world.kept, []);
  await Promise.all([lists(), lists()]);
  await arrives("root");
  await lists();
  assert.deepEqual(world.kept, ["root", "data"]);
  await arrives("data");
  assert.deepEqual(world.kept, []);
});

test("the recovery points are kept for data of a later run, and for a user", async () => {
  const { world, lists, arrives } = leftBehind();
  await lists();
  for (const volume of ["root", "data"]) await arrives(volume, 8);
  assert.deepEqual(world.kept, ["root", "data"]);
  world.pinned = ["data"];
  for (const volume of ["root", "data"]) await arrives(volume);
  assert.deepEqual(world.kept, ["data"]);
});

test("the run of a further live migration counts as the same, and that of a failover does not", async () => {
  for (const [reservedRun, kept] of [
    [8, []],
    [7, ["root", "data"]],
  ]) {
    const { world, runs, lists, arrives } = leftBehind();
    if (kept.length > 0) await lists();
    Object.assign(world, { run: 8, reservedRun });
    runs.follow();
    await lists("n3");
    assert.deepEqual(world.kept, ["root", "data"]);
    for (const volume of ["root", "data"]) await arrives(volume, 8);
    assert.deepEqual(world.kept, kept);
  }
});

test("no run begins until all disks are copies", async () => {
  const { world, lists } = leftBehind();
  world.fails = "data";
  await assert.rejects(lists());
  world.fails = "";
  await lists();
  assert.deepEqual(world.kept, ["root", "data"]);
});

for (const [when, happen] of Object.entries({
  "the guest is in a later run": ({ world }) => (world.run = 8),
  "the guest may run here": ({ world }) => (world.mayChange = false),
  "the guest was started here": ({ runs }) => runs.forget(100),
  "one records a later run": ({ world }) => (world.disks.data.stamp.run = 8),
  "one has a later snapshot": ({ world }) => world.disks.data.versions.push({ id: "later", job: "100-3" }),
}))
  test(`no disk is touched when ${when}`, async () => {
    const scene = leftBehind();
    await happen(scene);
    await scene.lists();
    assert.deepEqual(scene.world.kept, []);
  });
