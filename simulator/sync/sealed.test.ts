/** Failovers after a session has ended, planned changes, and the promises of `onTargetFailure: Pause`. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { NodeReplication } from "../../agent/replication/jobs/index.ts";
import { PATHS } from "../../agent/runtime/index.ts";
import {
  ADOPT_ANNOTATION,
  adoptOn,
  CLUSTER_NODES,
  CLUSTERS,
  GUESTS,
  HA_RESOURCES,
  MIGRATIONS,
  REPLICATION_JOBS,
  REPLICATION_POLICIES,
} from "../../crds/index.ts";
import { QuorateError } from "../../lib/errors.ts";
import { LONG } from "../../lib/testing/long.ts";
import { change, create, remove as deleteObject } from "../administration.ts";
import { MemoryReplication } from "../disks/memory-replication.ts";
import { MemoryStorage } from "../disks/memory-storage.ts";
import { numberOf } from "../disks/records.ts";
import { leftOfMoves } from "../storage-moves/move-rules.ts";
import { World } from "../world.ts";
import { api, deleteJob, drain, link, of, play as playHistory, pool, power, service } from "./testing.ts";

/** The guest prefers availability, so that a wrong choice of data shows as a loss instead of a wait. */
const play = (steps, until, options = {}) =>
  playHistory(steps, until, { ...options, guest: { prefers_availability: true, ...options.guest } });

/** Plays with `acts`, by second: changes that no operation can make. `cloned` is the highest record of node2's clones. */
async function observe(steps, until, { acts = {}, ...options } = {}) {
  let [world, cloned] = [undefined, 0];
  const run = async (scenario) => {
    world = await World.make(scenario);
    for (const [second, act] of Object.entries(acts)) world.time.at(second * 1000, () => act(world));
    for (let ms = 0; ms < until * 1000; ms += 500)
      world.time.at(ms, () => {
        cloned = Math.max(cloned, numberOf(world.disks.sync.clones.get(`${service}@node2`)?.disks[0].flushed));
      });
    return world.run();
  };
  return { ...(await play(steps, until, { ...options, run })), world, cloned };
}

function assertStartsFromClones({ start: [node, lost], newest, cloned, kept }) {
  assert.ok(node === "node2" && cloned > 15 && newest - lost >= cloned, `${node}: ${newest - lost} of ${cloned}`);
  assert.deepEqual(kept, []);
}

const destroy = [power("node1"), pool("lose", "node1")];
const withThird = (synchronous, node3) => ({ jobs: { node2: { schedule: "daily", synchronous }, node3 } });
const at = (step, ...ops) => ({ op: "sync.at", step, ops });
const want = (state) => ({ op: "service.want", service, state });
const [grow, add, remove] = ["grow", "add", "remove"].map((verb) => ({ op: `volume.${verb}`, service }));
const moveDisks = { op: "volume.move", service, storage: "fast" };
const [kill, revive] = ["kill", "ensure"].map((verb) => (node) => ({ op: `agent.${verb}`, node }));
const written = (world) => numberOf(world.disks.writers.get(service).newest);
const runThird = { op: "job.run", service, target: "node3" };

function editStateFile(world, edit) {
  const { disk } = world.nodes.get("node2");
  const path = `${PATHS.syncCopies}/${disk.list(PATHS.syncCopies)[0]}`;
  disk.write(path, edit(String(disk.read(path))));
}

test("sealed clones outrank another node's snapshot from within their session", async () => {
  const guest = withThird("Continue", { schedule: "daily" });
  assertStartsFromClones(await observe({ 22: runThird, 28: link(false), 33: destroy }, 60, { guest }));
});

if (LONG) {
  for (const kind of ["open", "sealed", "0.2.0's"])
    test(`a snapshot that arrived without its stamp does not hide ${kind} clones`, async (t) => {
      const { receive } = MemoryReplication.prototype;
      let unstamped = 0;
      // ZFS keeps the snapshot if the transfer ends before its metadata are stored.
      async function interrupted(...args) {
        const receiving = await receive.apply(this, args);
        const commit = async ({ job, guest }) => {
          await receiving.commit({ job, guest });
          unstamped++;
          throw new QuorateError("StreamBroken", "the source is gone");
        };
        return { ...receiving, commit };
      }
      const isOld = kind === "0.2.0's";
      const acts = {
        20: () => t.mock.method(MemoryReplication.prototype, "receive", interrupted),
        ...(isOld && { 21: asOfRelease }),
      };
      const run = { ...runThird, target: "node2" };
      const steps = {
        ...(isOld ? { ...upgrade, 27: run } : { 22: run }),
        ...(kind === "sealed" && { 28: link(false) }),
        33: destroy,
      };
      assertStartsFromClones(await observe(steps, 60, { acts, guest: { volumes: 1 } }));
      assert.ok(unstamped > 0);
    });

  test("a snapshot from after the session outranks sealed clones, and replaces them", async () => {
    const guest = withThird("Continue", { schedule: "daily" });
    const steps = { 28: link(false), 36: runThird, 40: destroy, 70: link(true) };
    const { start, kept, state } = await play(steps, 120, { guest });
    assert.deepEqual([start[0], kept, state], ["node3", [], "InSync"]);
  });

  const reapply = { op: "objects.reapply", kind: "Cluster", seconds: 1 };
  for (const [also, more] of Object.entries({
    "": {},
    ", across an agent restart": { 27: kill("node1"), 28: revive("node1") },
  }))
    test(`the end of a session is stamped although the Cluster is deleted${also}`, async () => {
      const guest = withThird("Continue", { schedule: "daily" });
      const steps = { 25: reapply, 29: link(false), ...more, 45: { op: "cluster.adopt" }, 50: runThird, 54: destroy };
      const { start, reasons } = await play(steps, 85, { guest });
      assert.deepEqual([reasons[0], start[0]], ["TargetFailed", "node3"]);
    });

  test("an unreplicated volume on a storage that the Cluster lacks does not block a session", async () => {
    const unreplicate = (world) => {
      const [first, second] = world.api.all(GUESTS)[0].spec.volumes;
      change(world, GUESTS, service, { spec: { volumes: [first, { ...second, replicate: false }] } });
    };
    const dropStorage = (world) => {
      const [{ metadata, spec }] = world.api.all(CLUSTERS);
      const storages = spec.storages.map((each) => (each.name === "fast" ? { ...each, nodeNames: ["node3"] } : each));
      change(world, CLUSTERS, metadata.name, { spec: { storages } });
    };
    const steps = {
      15: want("stopped"),
      25: { ...moveDisks, name: "disk2" },
      50: want("started"),
      70: link(false),
      80: link(true),
    };
    const { state, reasons } = await observe(steps, 110, { acts: { 3: unreplicate, 65: dropStorage } });
    assert.deepEqual([reasons.includes("TargetFailed"), state], [true, "InSync"]);
  });

  test("a target in maintenance forwards sealed clones over a snapshot from within their session", async () => {
    const guest = withThird("Continue", { schedule: "daily" });
    const steps = { 20: drain("node2"), 22: runThird, 28: link(false), 33: [...destroy, link(true)] };
    const { start } = await play(steps, 75, { guest });
    assert.ok(start[0] === "node3" && start[1] <= 2, `${start}`);
  });

  test("sealed clones are forwarded after a start that failed before its launch", async (t) => {
    const { activate } = MemoryStorage.prototype;
    let activated = 0;
    const fails = (world) =>
      t.mock.method(MemoryStorage.prototype, "activate", async function (...args) {
        const disk = await activate.apply(this, args);
        if (world.api.all(GUESTS)[0].status.nodeName !== "node2" || world.disks.sync.clones.size > 0) return disk;
        activated++;
        throw new QuorateError("CommandFailed", "the start fails");
      });
    const guest = { ...withThird("Continue", { schedule: "daily" }), volumes: 1 };
    const { start } = await observe({ 28: link(false), 33: [...destroy, link(true)] }, 100, {
      guest,
      acts: { 34: fails },
    });
    assert.ok(activated > 0 && start[0] === "node3" && start[1] <= 2, `${start}`);
  });

  test("a guest that is started on a target in maintenance takes its unconfirmed clones along", async () => {
    // The guest has flushed its last write at this second, so the target keeps it.
    const outage = { 31: [power("node1"), power("node2")], 32: want("stopped"), 35: power("node2", true) };
    const guest = withThird("Continue", { schedule: "daily" });
    const { start } = await play({ ...outage, 90: drain("node2"), 95: want("started") }, 120, { guest });
    assert.deepEqual(start, ["node3", 0]);
  });

  test("sealed clones are used together with a volume that was copied within their session", async () => {
    const steps = { 15: [{ ...link(true), seconds: 40, only_full: true }, add] };
    const plugged = await observe(steps, 75, { guest: { hot_plug: true } });
    const second = Math.ceil(of(plugged.events, "data.plug")[0].t);
    assertStartsFromClones(await observe({ ...steps, [second]: destroy }, second + 30, { guest: { hot_plug: true } }));
  });

  const restored = { 75: [{ op: "store.restore" }, api(true)], 110: { op: "node.confirm-off", node: "node1" } };
  test("a failover finds the copies of a storage move that an etcd restore has erased", async () => {
    const steps = { 15: { op: "store.backup" }, 16: moveDisks, 70: [power("node1"), api(false)], ...restored };
    assert.deepEqual((await play(steps, 150)).start, ["node2", 0]);
  });

  for (const [name, steps, until = 100] of [
    ["a growth", { 40: grow, 44: destroy }],
    ["a hot-plug", { 39: at("left", ...destroy), 40: add }],
    ["a hot-unplug", { 40: remove, 44: destroy }],
    ["the start of a storage move", { 40: [{ ...link(true), seconds: 60, only_full: true }, moveDisks], 44: destroy }],
    ["a restart on the source", { 30: link(false), 35: want("stopped"), 50: want("started"), 65: destroy }],
    [
      "a restore of an earlier record",
      { 15: { op: "store.backup" }, 16: grow, 70: [power("node1"), api(false)], ...restored },
      130,
    ],
    [
      "a session that the target never read as in sync",
      {
        1: at("copy", api(false, { nodes: ["node2"], controllers: false })),
        30: link(false),
        36: destroy,
        38: api(true),
      },
    ],
  ])
    test(`a failover starts from sealed clones after ${name}`, async () =>
      assertStartsFromClones(await observe(steps, until, { guest: { hot_plug: true } })));

  test("a session is not in sync before the target's agent knows that its clones are complete", async () => {
    const { records } = await play({ 1: at("copy", kill("node2")), 40: revive("node2") }, 70);
    assert.ok(records.find(({ state }) => state === "InSync").t > 40);
  });

  test("a damaged state file costs no write", async () => {
    const acts = { 42: (world) => editStateFile(world, () => "") };
    const steps = { 40: [...destroy, power("node2")], 45: power("node2", true) };
    assertStartsFromClones(await observe(steps, 110, { acts }));
    const { kept, cloned } = await observe({ ...steps, 33: link(false) }, 110, { acts });
    assert.deepEqual(kept, [cloned, cloned]);
  });

  /** Restarts both agents with the stamps and the state file that 0.2.0 leaves. */
  const upgrade = { 20: ["node1", "node2"].map(kill), 23: ["node1", "node2"].map(revive) };
  const asOfRelease = (world) => {
    editStateFile(world, (text) => JSON.stringify({ ...JSON.parse(text), isStamped: undefined }));
    for (const volume of world.disks.pools.flatMap(({ volumes }) => [...volumes.values()]))
      for (const { stamp } of [volume, ...volume.snapshots]) delete stamp?.sessionId;
  };

  test("a session of 0.2.0 stays in sync through the upgrade, and its clones are sealed", async () => {
    const acts = { 21: asOfRelease };
    const { start, claims, reasons } = await observe({ ...upgrade, 45: destroy }, 80, { acts });
    assert.deepEqual([start, claims, reasons], [["node2", 0], [true], []]);
    assertStartsFromClones(await observe({ ...upgrade, 40: link(false), 45: destroy }, 80, { acts }));
    const { kept, state } = await observe({ ...upgrade, 40: grow }, 70, { acts });
    assert.deepEqual([kept, state], [[], "InSync"]);
  });

  test("clones are renewed only for space, and a target without durable flushes is shown", async () => {
    const fill = ({ disks }) =>
      Object.assign(disks.sync, { usage: { freeBytes: 2 ** 30, stagedBytes: 0, warning: "sync=disabled" } });
    const { reasons, kept, world } = await observe({}, 220, { acts: { 80: fill } });
    assert.deepEqual([reasons, kept], [["Renewing"], []]);
    assert.match(JSON.stringify(world.api.all(REPLICATION_JOBS)), /Warning: on node2, sync=disabled/);
  });

  test("a source without durable flushes is shown", async (t) => {
    MemoryStorage.prototype.clones = { whyNotDurable: async () => "sync=disabled" };
    t.after(() => delete MemoryStorage.prototype.clones);
    const { world } = await observe({}, 55);
    assert.match(JSON.stringify(world.api.all(REPLICATION_JOBS)), /Warning: on node1, sync=disabled/);
  });

  test("the deletion of a job leaves nothing on its target", async () => {
    const { volumes, clones, recoveryPoints } = (await observe({ 25: deleteJob }, 60)).world.disks.pool("node2");
    assert.deepEqual([volumes.size, clones.size, recoveryPoints.size], [0, 0, 0]);
  });

  test("the end of a session is stamped even if its Guest is deleted", async () => {
    const { world } = await observe({ 20: { op: "objects.reapply", kind: "Guest", seconds: 100 } }, 30);
    const stamps = [...world.disks.pool("node1").volumes.values()].map(({ stamp }) => stamp);
    assert.deepEqual(
      stamps.map(({ sessionId, includedSessionIds }) => sessionId ?? includedSessionIds.length),
      [1, 1],
    );
  });

  test("sealed clones outrank an earlier snapshot that 0.2.0 stored", async () => {
    const strip = ({ disks }) => {
      for (const { snapshots } of disks.pool("node3").volumes.values())
        for (const { stamp } of snapshots) delete stamp.sessionId;
    };
    const steps = { 18: runThird, 23: kill("node3"), 25: revive("node3"), 32: link(false), 37: destroy };
    const guest = withThird("Continue", { schedule: "daily" });
    assertStartsFromClones(await observe(steps, 65, { guest, acts: { 24: strip } }));
  });

  test("a failover that a power loss interrupts between two volumes is completed without the source", async () => {
    const steps = { 24: at("promote", power("node2")), 25: destroy, 70: power("node2", true) };
    assertStartsFromClones(await observe(steps, 130));
  });

  test("clones whose origin has an outdated stamp get a run that makes them usable", async () => {
    const outdate = ({ disks }) => {
      for (const { snapshots } of disks.pool("node2").volumes.values()) delete snapshots.at(-1).stamp.sessionId;
    };
    const { reasons, start } = await observe({ ...upgrade, 60: destroy }, 90, { acts: { 21: outdate } });
    assert.deepEqual([reasons, start], [[], ["node2", 0]]);
  });

  test("a job recovers if the guest returns to its source after its clones were applied", async () => {
    const nodes = { node4: { power: true, network: true }, node5: { power: true, network: true } };
    const steps = {
      29: at("promote", power("node2")),
      30: power("node1"),
      70: power("node1", true),
      120: power("node2", true),
    };
    const { start, state } = await play(steps, 190, { nodes });
    assert.deepEqual([start, state], [["node1", 0], "InSync"]);
  });

  for (const [name, later, node] of [
    ["the guest starts from them", { 36: power("node2", true) }, "node2"],
    ["the guest has returned to its source", { 70: power("node1", true), 120: power("node2", true) }, "node1"],
  ])
    test(`clones that 0.2.0 has promoted need no repair if ${name}`, async () => {
      const nodes = { node4: { power: true, network: true }, node5: { power: true, network: true } };
      const promote = (world) => {
        asOfRelease(world);
        editStateFile(world, (text) => JSON.stringify({ ...JSON.parse(text), use: "Start", isPromoted: true }));
        const [{ sync }, copies] = [world.disks, world.disks.pool("node2")];
        for (const { ref, content } of sync.clones.get(`${service}@node2`).disks) {
          const stamp = { ...copies.get(ref).snapshots.at(-1).stamp, sequence: 0 };
          Object.assign(copies.get(ref), { content, stamp, replicaOf: undefined });
        }
        sync.clones.clear();
        copies.clones.clear();
      };
      const steps = { 30: [power("node1"), power("node2")], ...later };
      const { start, state, kept, records } = await observe(steps, node === "node1" ? 190 : 80, {
        nodes,
        acts: { 31: promote },
      });
      assert.deepEqual(start, [node, 0]);
      if (node === "node1") assert.deepEqual([state, kept.length, records.at(-1).t > 120], ["InSync", 2, true]);
    });

  for (const [holder, end] of Object.entries({ clones: {}, "a final snapshot": { 70: want("stopped") } }))
    test(`a returned volume does not hide ${holder}, even if the synchronous job is deleted`, async () => {
      const guest = { ...withThird("Continue", { schedule: "daily" }), hot_plug: false };
      const before = { 12: { op: "snapshot.take", service }, 20: { ...link(false), node: "node3" } };
      const without = { 22: want("stopped"), 35: remove, 45: want("started"), ...end };
      const lost = { 90: power("node1"), 92: [{ ...add, name: "disk2" }, want("started")], 180: remove };
      const drop = (world) => {
        const { name } = world.api.all(REPLICATION_JOBS).find(({ spec }) => spec.mode === "Synchronous").metadata;
        change(world, REPLICATION_JOBS, name, { spec: { removalPolicy: "Keep" } });
        deleteObject(world, REPLICATION_JOBS, name);
      };
      const { events, start } = await observe({ ...before, ...without, ...lost }, 260, { guest, acts: { 95: drop } });
      assert.deepEqual([start, of(events, "data.start").filter(({ t }) => t > 90 && t < 180)], [["node2", 0], []]);
    });

  test("a volume that is added again waits for its copy", async () => {
    const steps = { 20: remove, 40: { ...link(true), seconds: 40 }, 45: { ...add, name: "disk2" }, 75: power("node1") };
    assert.equal((await play(steps, 120, { guest: { hot_plug: true } })).start[0], "node2");
  });

  for (const [name, edit, storage] of [
    ["storage move", moveDisks, "fast"],
    ["hot-plug", add, "tank"],
  ])
    test(`a refused ${name} leaves the guest in sync`, async () => {
      const acts = { 15: ({ disks }) => Object.assign(disks.pool("node1", storage), { state: "Full" }) };
      assert.deepEqual((await observe({ 20: edit }, 60, { acts, guest: { hot_plug: true } })).reasons, []);
    });

  test("a failover finds a moved copy after an etcd restore, once the status names its storage", async () => {
    const repair = (world) => {
      const volumes = world.api.all(GUESTS)[0].status.volumes.map((volume) => ({ ...volume, storageName: "fast" }));
      change(world, GUESTS, service, { status: { volumes } }, "status");
    };
    const steps = {
      15: { op: "store.backup" },
      16: moveDisks,
      70: [power("node1"), api(false)],
      ...restored,
      115: moveDisks,
    };
    assertStartsFromClones(await observe(steps, 150, { acts: { 120: repair } }));
  });

  const pause = { synchronous: "Pause" };

  test("with Pause, a guest waits for its target rather than start from an older copy", async () => {
    const nodes = { node4: { power: true, network: true }, node5: { power: true, network: true } };
    const steps = { 40: [power("node1"), power("node2")], 90: power("node2", true) };
    const acts = {
      85: ({ api }) => assert.match(JSON.stringify(api.all(HA_RESOURCES)), /onTargetFailure: Pause allows.*consent/),
    };
    assertStartsFromClones(await observe(steps, 125, { acts, nodes, guest: withThird("Pause", { interval: 5 }) }));
  });

  const move = (target, mode) => ({ op: "service.move", service, target, mode });
  const plugging = { ...pause, guest: { hot_plug: true } };

  for (const [name, op] of Object.entries({ "a growth": grow, "a hot-plug": add, "an unplug": remove }))
    test(`with Pause, a failover during ${name} loses nothing, and needs no consent`, async () => {
      assert.deepEqual((await play({ 40: op, 46: destroy }, 85, plugging)).start, ["node2", 0]);
    });

  test("with Pause, a new guest writes nothing before its first copy is in sync", async () => {
    const acts = { 30: (world) => assert.equal(world.disks.writers.get(service).newest, undefined) };
    const { world, state } = await observe({ 0: { ...link(true), seconds: 20, only_full: true } }, 70, {
      ...pause,
      acts,
    });
    assert.ok(state === "InSync" && written(world) > 5);
  });

  for (const [name, op, node] of [
    ["a relocation", move("node3", "restart"), "node3"],
    ["a drain", drain("node1"), "node2"],
  ])
    test(`with Pause, a guest shuts down in sync for ${name}, and runs again`, async () => {
      let holds = 0;
      const count = (world) => {
        for (let ms = 0; ms < 20_000; ms += 100)
          world.time.after(ms, () => (holds += world.disks.sync.isHeld(service, "node1")));
      };
      const { world, start, newest, state } = await observe({ 30: op }, 70, { ...pause, acts: { 30: count } });
      assert.deepEqual([start, state, holds], [[node, 0], "InSync", 0]);
      assert.ok(written(world) > newest + 10);
    });

  test("with Pause, a storage move that a start interrupts keeps its copies, and ends at the next stop", async () => {
    const seen = [];
    const inspect = (world) =>
      seen.push([world.disks.pool("node2", "fast").volumes.size > 0, leftOfMoves(world, () => false)]);
    const slow = { ...link(true), seconds: 10, only_full: true };
    const steps = { 15: want("stopped"), 20: [slow, moveDisks], 40: want("started"), 60: want("stopped") };
    const { events } = await observe(steps, 120, { ...pause, acts: { 59: inspect, 119: inspect } });
    assert.deepEqual(seen, Array(2).fill([true, []]));
    assert.ok(of(events, "data.moved")[0].t > 60);
  });

  test("with Pause, a live migration is refused, and a storage move waits for a stop", async () => {
    const refused = await observe({ 30: { ...move("node2", "live"), only_live: true }, 35: moveDisks }, 50, pause);
    assert.deepEqual([refused.reasons, refused.state], [[], "InSync"]);
    for (const kind of [MIGRATIONS, GUESTS])
      assert.match(JSON.stringify(refused.world.api.all(kind)), /set onTargetFailure: Continue/);
    const [relocated] = (await observe({ 20: move("node2", "live") }, 30, pause)).world.api.all(MIGRATIONS);
    assert.match(relocated.status.conditions.find(({ type }) => type === "Live").message, /set onTargetFailure/);
    const { world, state } = await observe({ 20: moveDisks, 30: want("stopped"), 55: want("started") }, 80, pause);
    assert.deepEqual([world.api.all(GUESTS)[0].status.volumes[0].storageName, state], ["fast", "InSync"]);
  });

  for (const synchronous of ["Continue", "Pause"])
    test(`a rebooted target outranks a snapshot that 0.2.0 stored (${synchronous})`, async () => {
      const dropSessions = ({ disks }) => {
        for (const { snapshots } of disks.pool("node3").volumes.values())
          for (const { stamp } of snapshots) delete stamp.sessionId;
      };
      const restart = { 26: kill("node3"), 28: revive("node3") };
      const steps = { 22: runThird, ...restart, 55: [...destroy, power("node2")], 60: power("node2", true) };
      const guest = withThird(synchronous, { schedule: "daily" });
      assertStartsFromClones(await observe(steps, 125, { guest, acts: { 27: dropSessions } }));
    });

  const editJob = (spec) => (world) => change(world, REPLICATION_JOBS, `${service}.node2`, { spec });

  for (const [source, steps, starts] of [
    ["is dead", { 25: power("node1"), 26: deleteJob }, 1],
    ["has lost its disks", { 25: pool("lose", "node1"), 26: deleteJob }, 1],
    ["works", { 25: deleteJob, 35: power("node1") }, 2],
  ])
    test(`deleting a job with Pause ${starts > 1 ? "lifts" : "keeps"} the need for consent if the source ${source}`, async () => {
      const nodes = { node4: { power: true, network: true }, node5: { power: true, network: true } };
      const guest = withThird("Pause", { schedule: "daily" });
      const { events, world } = await observe({ 20: power("node2"), ...steps }, 100, { guest, nodes });
      assert.equal(of(events, "data.start").length, starts);
      assert.equal(/Pause allows.*consent/.test(JSON.stringify(world.api.all(HA_RESOURCES))), starts === 1);
    });

  test("with Pause, a record that an etcd restore brings back does not replace consent", async () => {
    const steps = { 18: { op: "store.backup" }, 20: link(false), 70: [power("node1"), api(false)], ...restored };
    const acts = { 25: editJob({ onTargetFailure: "Continue" }) };
    const { events, world } = await observe(steps, 130, { ...pause, acts });
    assert.equal(of(events, "data.start").length, 1);
    assert.match(JSON.stringify(world.api.all(HA_RESOURCES)), /onTargetFailure: Pause allows.*consent/);
  });

  for (const [synchronous, limit] of [
    ["Continue", 2 ** 20],
    ["Pause", undefined],
  ])
    test(`bandwidth limits a join only if the guest keeps running (${synchronous})`, async (t) => {
      const { mock } = t.mock.method(NodeReplication.prototype, "sendRunning");
      const acts = { 18: editJob({ bandwidth: "1Mi" }), 19: () => mock.resetCalls() };
      await observe({ 20: link(false), 26: link(true) }, 50, { synchronous, acts });
      assert.deepEqual(new Set(mock.calls.map((call) => call.arguments[3].bytesPerSecond)), new Set([limit]));
    });

  test("with Pause and a job for each host, the guest waits after a failover, and joins the other job", async () => {
    const job = { schedule: "daily", synchronous: "Pause" };
    const guest = { jobs: { node1: job, node2: job } };
    const { records, start } = await play({ 20: power("node1"), 55: power("node1", true) }, 80, { guest });
    const joined = records.flatMap(({ state, target }) => (state === "InSync" ? target : []));
    assert.deepEqual(
      [start, joined],
      [
        ["node2", 0],
        ["node2", "node1"],
      ],
    );
  });

  test("with Pause, a relocation does not wait for a join that waits for it", async () => {
    const [first, second] = ["node2", "node3"].map((target) => ({
      op: "service.move",
      service,
      target,
      mode: "restart",
    }));
    const guest = withThird("Pause", { schedule: "daily" });
    // At these times, the join begins while the second relocation holds its lock.
    const { start, state } = await play({ 20.6: first, 20.65: second }, 40, { guest: { ...guest, volumes: 1 } });
    assert.deepEqual([start, state], [["node3", 0], "InSync"]);
  });

  test("a policy keeps a synchronous copy until its replacement is in sync", async () => {
    const guest = { jobs: {}, policy: { count: 1, schedule: "daily", synchronous: "Pause" } };
    const retarget = (world) => {
      change(world, CLUSTER_NODES, "node3", { metadata: { labels: { disk: "big" } } });
      change(world, REPLICATION_POLICIES, service, {
        spec: { targets: { nodeSelector: { matchLabels: { disk: "big" } } } },
      });
    };
    const options = { guest, acts: { 25: retarget } };
    const { world, kept } = await observe({}, 70, options);
    assert.deepEqual(
      [world.api.all(REPLICATION_JOBS).length, [...world.disks.sync.clones.keys()], kept],
      [1, [`${service}@node3`], []],
    );
    const failed = await observe(
      { 24: at("prepare", kill("node3")), 110: [...destroy, revive("node3")] },
      150,
      options,
    );
    assert.deepEqual(failed.start, ["node2", 0]);
  });

  test("a restarted agent lets a hot-plug finish before it joins", async () => {
    const steps = { 25: add, 30: kill("node1"), 32: revive("node1") };
    const { reasons, state } = await play(steps, 55, { guest: { hot_plug: true } });
    assert.deepEqual([reasons, state], [["OtherOperation"], "InSync"]);
  });

  test("a removed volume that stays attached is known to have no clone", async () => {
    const { world } = await observe({ 15: remove, 20: link(false), 28: link(true) }, 50, {
      guest: { hot_plug: false },
    });
    editStateFile(world, (state) => {
      assert.deepEqual(JSON.parse(state).unreplicated, ["disk2"]);
      return state;
    });
  });

  const recreate = { op: "objects.reapply", kind: "Guest", seconds: 10 };
  const adopt = (node) => (world) => {
    const { metadata } = world.api.all(GUESTS).at(-1);
    change(world, GUESTS, metadata.name, {
      metadata: { annotations: { [ADOPT_ANNOTATION]: adoptOn(metadata.uid, node) } },
    });
  };

  for (const [outcome, steps, writes] of [
    ["writes to both hosts", {}, true],
    ["stays paused", { 15: at("prepare", link(false)), 16: grow, 45: link(true) }, false],
    ["waits for a target that fails", { 27: link(false), 45: link(true) }, false],
  ])
    test(`with Pause, a deleted Guest ${outcome}, and joins after its adoption`, async () => {
      const seen = [];
      const note = (world) => {
        seen.push([written(world), numberOf(world.disks.sync.clones.get(`${service}@node2`)?.disks[0].content)]);
      };
      const acts = { 32: note, 44: note, 50: adopt("node1") };
      const { world, kept } = await observe({ 25: recreate, ...steps }, 75, { ...pause, acts });
      const [[before], [after, cloned]] = seen;
      const { state } = world.api.all(GUESTS)[0].status.synchronous;
      assert.deepEqual([after > before, state, written(world) > after, kept], [writes, "InSync", true, []]);
      if (writes) assert.equal(cloned, after);
    });

  const byPolicy = { jobs: {}, policy: { count: 1, schedule: "daily", synchronous: "Pause" } };

  test("with Pause, a new guest does not start until its policy has found a target", async () => {
    const targets = { nodeSelector: { matchLabels: { disk: "big" } } };
    const acts = {
      0: (world) => {
        change(world, REPLICATION_POLICIES, service, { spec: { targets } });
        for (const { metadata } of world.api.all(REPLICATION_JOBS))
          deleteObject(world, REPLICATION_JOBS, metadata.name);
      },
      25: (world) => change(world, CLUSTER_NODES, "node3", { metadata: { labels: { disk: "big" } } }),
    };
    const { events, state } = await observe({}, 60, { guest: byPolicy, acts });
    assert.deepEqual([of(events, "data.start")[0].t > 25, state], [true, "InSync"]);
  });

  test("with Pause, a policy keeps the job of a deleted Guest until its process ends", async () => {
    const acts = {
      25: (world) => {
        for (const type of [HA_RESOURCES, GUESTS]) deleteObject(world, type, service);
      },
      100: (world) => {
        const cloned = numberOf(world.disks.sync.clones.get(`${service}@node2`)?.disks[0].content);
        assert.deepEqual([world.api.all(REPLICATION_JOBS).length, cloned], [1, written(world)]);
      },
    };
    const { world } = await observe({ 101: power("node1"), 105: power("node1", true) }, 190, { guest: byPolicy, acts });
    assert.deepEqual(world.api.all(REPLICATION_JOBS), []);
  });

  for (const name of [service, "renamed"])
    test(`an adoption as ${name} ranks the clones first, and starts from them`, async () => {
      let [old, message] = [];
      const acts = {
        30: (world) => {
          [old] = world.api.all(GUESTS);
          deleteObject(world, HA_RESOURCES, service);
          deleteObject(world, GUESTS, service);
        },
        40: (world) => {
          const spec = { ...old.spec, vmid: old.status.vmid, runStrategy: "Always" };
          create(world, GUESTS, { metadata: { namespace: old.metadata.namespace, name }, spec });
        },
        65: (world) => {
          [{ message }] = world.api.all(GUESTS)[0].status.conditions;
          adopt("node2")(world);
        },
      };
      const emptied = [pool("mend", "node1", { empty: true }), power("node1", true)];
      const steps = { 16: runThird, 20: runThird, 29: destroy, 35: emptied };
      const guest = withThird("Continue", { schedule: "daily" });
      const { world, cloned, kept } = await observe(steps, 85, { acts, guest });
      assert.match(message, /node2 has a copy .*node3 has a copy/);
      const disks = [...world.disks.pool("node2").volumes.values()];
      assert.deepEqual(
        [world.api.all(GUESTS)[0].status.state, world.disks.sync.clones.has(`${service}@node2`), kept],
        ["Running", false, []],
      );
      assert.ok(cloned > 20 && disks.every(({ content }) => numberOf(content) >= cloned));
    });

  for (const [how, isExported, steps, node, refusal] of [
    ["by vmid", false, {}, "node1", /in use by guest "m100" on node1/],
    ["from an export", true, {}, "node1", /in use by guest "m100" on node1/],
    ["while its agent is silent", false, { 14: kill("node1") }, "node2", /"m100", which has a process on node1/],
  ])
    test(`the disks of a running guest are not adopted under another name ${how}`, async () => {
      const rename = (world) => {
        const [
          {
            metadata: { namespace, uid },
            spec,
            status,
          },
        ] = world.api.all(GUESTS);
        for (const kind of [HA_RESOURCES, GUESTS]) deleteObject(world, kind, service);
        const metadata = {
          namespace,
          name: "renamed",
          annotations: isExported ? { "quorate.dev/exported-uid": uid } : {},
        };
        create(world, GUESTS, { metadata, spec: { ...spec, vmid: isExported ? undefined : status.vmid } });
        // The former name may be applied again, as by GitOps.
        create(world, GUESTS, { metadata: { namespace, name: service }, spec });
      };
      const { world } = await observe(steps, 60, { acts: { 15: rename, 25: adopt(node) } });
      const { status } = world.api.all(GUESTS).find(({ metadata }) => metadata.name === "renamed");
      assert.equal(status.nodeName, undefined);
      assert.match(status.conditions[0].message, refusal);
    });

  test("with Pause, a guest on its job's target runs", async () => {
    assert.ok(written((await observe({}, 30, { ...pause, guest: { node: "node2" } })).world) > 5);
  });

  test("with Pause, a volume that awaits a restart does not stop the guest", async () => {
    const steps = { 15: remove, 20: want("stopped"), 30: want("started"), 45: { ...add, name: "disk2" } };
    const { world, state } = await observe(steps, 120, pause);
    assert.ok(state === "InSync" && written(world) > 80, `${state} ${written(world)}`);
  });

  test("an age limit does not prefer another job's snapshot to clones with an old base", async () => {
    const jobs = { node2: { schedule: "daily", synchronous: "Continue" }, node3: { interval: 5 } };
    const steps = { 63: [power("node1"), power("node2")], 66: power("node2", true) };
    assert.equal((await play(steps, 100, { guest: { max_data_age: 20, jobs } })).start[0], "node2");
  });

  for (const [name, more, node] of [
    ["keep the date of the snapshot that they replace", {}, "node3"],
    ["keep that date if the receiver fails", { 83: power("node3"), 86: power("node3", true) }, "node3"],
    ["need a second consent if no snapshot proves their date", { 30: { ...link(false), node: "node3" } }, "node1"],
  ] as const)
    test(`forwarded clones ${name}`, async () => {
      const jobs = { node2: { schedule: "daily", synchronous: "Continue" }, node3: { interval: 5 } };
      const repair = [power("node2", true), { ...link(true), node: "node3" }];
      const consent = node === "node1" && { 90: { op: "service.consent", service } };
      const steps = { 62: drain("node2"), 63: [power("node1"), power("node2")], 66: repair, ...more, ...consent };
      assert.equal((await play(steps, 180, { guest: { max_data_age: 30, jobs } })).start[0], node);
    });
}
