/** Copies that moves leave behind, and removed volumes. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { DISK_INVENTORIES, REPLICATION_JOBS } from "../../crds/index.ts";
import { LONG } from "../../lib/testing/long.ts";
import { parseScenario } from "../scenario.ts";
import { World } from "../world.ts";

const service = "m101";
const op = (name, fields = {}) => ({ op: name, service, ...fields });
const move = (target, mode = "live") => op("service.move", { target, mode });
const run = op("job.run", { target: "node2" });
const [age, remove] = [op("points.age"), op("leftovers.remove")];
const thereAndBack = { 15: move("node3"), 25: move("node1") };

/** @returns each node's number of volumes and of recovery points, the refusals, node3's bases, and listed copies */
async function play(steps, end, guest = {}) {
  const node = { power: true, network: true };
  const jobs = { node2: { schedule: "daily" } };
  const machine = { node: "node1", machine: true, hot_plug: true, volumes: 1, jobs, ...guest };
  const world = await World.make(
    parseScenario({
      cluster: { protection: true },
      end_time: end,
      setup: { nodes: { node1: node, node2: node, node3: node }, services: { [service]: machine } },
      steps: [...Object.values(steps).map((ops) => [ops].flat()), [{ op: "delay" }]],
      step_times: [...Object.keys(steps).map(Number), end - 1],
    }),
  );
  const violations = (await world.run()).filter((event) => event.class === "violation");
  assert.deepEqual(violations, []);
  const pools = ["node1", "node2", "node3"].map((name) => world.disks.pool(name));
  const snapshots = pools.flatMap(({ volumes }) => [...volumes.values()].flatMap((volume) => volume.snapshots));
  const leftovers = world.api.all(DISK_INVENTORIES).flatMap(({ status }) => status.leftovers ?? []);
  return {
    held: pools.map(({ volumes, recoveryPoints }) => `${volumes.size}+${recoveryPoints.size}`).join(" "),
    refusals: leftovers.flatMap(({ message }) => message ?? []).join(),
    listed: world.api
      .all(REPLICATION_JOBS)
      .flatMap(({ status }) => status.copies?.map(({ nodeName }) => nodeName))
      .sort()
      .join(),
    bases: snapshots.filter(({ newestOn }) => newestOn?.includes("node3")).length,
  };
}

test("a copy that a move left becomes a recovery point, which stays without the bases kept for it", async () => {
  const retired = { ...thereAndBack, 35: run, 40: age };
  if (LONG) assert.equal((await play(retired, 45)).held, "1+0 1+0 0+1");
  assert.deepEqual(await play({ ...retired, 45: age, 50: age }, 55), {
    held: "1+0 1+0 0+1",
    refusals: "",
    listed: "node2",
    bases: 0,
  });
});

if (LONG)
  test("it stays while a job's copy is older", async () => {
    const cut = { op: "transfer.link", node: "node2", up: false };
    const { held, bases } = await play({ 14: cut, ...thereAndBack, 40: age }, 45);
    assert.deepEqual([held, bases > 0], ["1+0 1+0 1+0", true]);
  });

if (LONG)
  test("the copy that a deleted job keeps does not expire", async () => {
    const steps = { 15: op("job.delete", { target: "node2", keep: true }), 25: age };
    assert.equal((await play(steps, 30)).held, "1+0 1+0 0+0");
  });

if (LONG)
  test("a request destroys a copy, unless the guest is moving", async () => {
    assert.equal((await play({ ...thereAndBack, 40: remove }, 45)).held, "1+0 1+0 0+0");
    const slow = { op: "transfer.link", node: "node2", seconds: 30 };
    const { refusals } = await play({ ...thereAndBack, 38: [slow, move("node2")], 40: remove }, 45);
    assert.match(refusals, /is moving/);
  });

if (LONG)
  test("a job lists the copy on a former target until that is destroyed", async () => {
    const onward = { 15: move("node2"), 30: move("node3") };
    assert.equal((await play(onward, 90)).listed, "node1,node2");
    const { held, listed } = await play({ ...onward, 45: remove }, 90);
    assert.deepEqual([held, listed], ["0+0 1+0 1+0", "node2"]);
  });

if (LONG)
  test("a request turns the disk that a failover left into a recovery point", async () => {
    const power = (on) => ({ op: "node.power", node: "node1", on });
    const jobs = { node2: { interval: 10 } };
    const steps = {
      15: power(false),
      50: op("job.delete", { target: "node2", keep: true }),
      55: power(true),
      75: remove,
    };
    assert.equal((await play(steps, 80, { jobs })).held, "0+1 1+0 0+0");
  });

test("an old request spares the next copy with the same name", async () => {
  const steps = { ...thereAndBack, 40: remove, 45: move("node3"), 55: move("node1") };
  assert.equal((await play(steps, 70)).held, "1+0 1+0 1+0");
});

const removed = { 20: op("volume.remove"), 30: remove, 35: remove };

test("a detached volume is destroyed with its copy", async () => {
  assert.equal((await play(removed, 40, { volumes: 2 })).held, "1+0 1+0 0+0");
});

if (LONG)
  test("a removed volume stays while it is attached, or in a snapshot", async () => {
    const attached = await play(removed, 40, { volumes: 2, hot_plug: false });
    assert.match(attached.refusals, /may still have it attached/);
    const saved = await play({ 15: op("snapshot.take"), ...removed }, 40, { volumes: 2 });
    assert.match(saved.refusals, /GuestSnapshots include it/);
    for (const { held } of [attached, saved]) assert.equal(held, "2+0 2+0 0+0");
  });
