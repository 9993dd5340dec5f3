/** Histories in which the objects or a clock misstate where the newest data are, or how old a copy is. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { Ledger } from "../../agent/ledger/index.ts";
import {
  ADOPT_ANNOTATION,
  adoptOn,
  BACKUPS,
  CLUSTERS,
  DISK_INVENTORIES,
  findCondition,
  GUEST_SNAPSHOTS,
  GUESTS,
  HA_RESOURCES,
  REPLICATION_JOBS,
} from "../../crds/index.ts";
import { LONG } from "../../lib/testing/long.ts";
import { change, create, remove } from "../administration.ts";
import { NAMESPACE } from "../cluster-objects.ts";
import { makeWorld } from "../make-world.ts";
import { parseScenario } from "../scenario.ts";

const service = "m100";
const THREE = ["node1", "node2", "node3"];
const PAIR = ["node1", "node2"];
const power = (on, ...nodes) => nodes.map((node) => ({ op: "node.power", node, on }));
const controllersDie = (seconds) => ({ op: "leader.crash", seconds, standby: false });
const restore = { op: "store.restore" };
const DAILY = { jobs: { node2: { schedule: "daily" } } };
const MOVED = { 20: { op: "store.backup" }, 22: { op: "service.move", service, target: "node2", mode: "live" } };

/** It prefers availability, so that a wrong choice of data shows as a loss instead of a wait. */
const MACHINE = { node: "node1", want: "started", machine: true, volumes: 1, prefers_availability: true };

/** A machine begins on node1, and the steps are by virtual second. Two hosts get a QDevice. */
function worldOf({ hosts = THREE, guest = DAILY, steps, until, protection = false }, defect?: string) {
  return makeWorld(
    parseScenario({
      defect,
      cluster: { transfer_network: true, qdevice: hosts.length === 2, protection },
      setup: {
        nodes: Object.fromEntries(hosts.map((name) => [name, { power: true, network: true }])),
        services: { [service]: { ...MACHINE, ...guest } },
      },
      steps: Object.values(steps).map((ops) => [ops].flat(2)),
      step_times: Object.keys(steps).map(Number),
      end_time: until,
    }),
  );
}

/** Applies the remedy of a guest that waits with PlaceUnclear at this second, if it does. */
function chooseIfAsked(world, second: number, node: string) {
  world.time.at(second * 1000, () => {
    const [guest] = world.api.all(GUESTS);
    if (findCondition(guest, "Ready")?.reason !== "PlaceUnclear") return;
    change(world, GUESTS, service, {
      metadata: { annotations: { [ADOPT_ANNOTATION]: adoptOn(guest.metadata.uid, node) } },
    });
  });
}

/** @param planted a defect, and the rule that the same history must break with it */
async function play(history, planted?: [defect: string, rule: string]) {
  if (planted && LONG) {
    const broken = await worldOf(history, planted[0]);
    await broken.run({ untilViolation: true });
    assert.equal(broken.recorder.violation?.kind, planted[1]);
  }
  const world = await worldOf(history);
  if (history.choice) chooseIfAsked(world, ...history.choice);
  const events = await world.run();
  assert.deepEqual(
    events.filter((event) => event.class === "violation"),
    [],
  );
  const starts = events.filter(({ kind }) => kind === "data.start").slice(1);
  const [resource] = world.api.all(HA_RESOURCES);
  const ready = findCondition(world.api.all(GUESTS)[0], "Ready");
  return {
    status: world.api.all(GUESTS)[0].status,
    ready,
    resource,
    starts: starts.map(({ node, record, newest }) => [node, newest - record]),
  };
}

describe("a guest that has moved since the backup of etcd", () => {
  it("starts from its disk, not from its copy, if its host reboots during the restore", async () => {
    const steps = { ...MOVED, 40: [power(false, "node2"), controllersDie(10)], 42: restore, 44: power(true, "node2") };
    const { starts, resource } = await play({ steps, until: 95 }, ["copy-counts-as-run", "data.not-newest"]);
    assert.deepEqual([starts, findCondition(resource, "Ready").message], [[["node2", 0]], "Started on node2"]);
  });

  it("names the confirmation in its conditions while a host stays off", async () => {
    const steps = { ...MOVED, 40: [power(false, ...THREE), restore], 42: power(true, "node1", "node2") };
    const { starts, ready, resource } = await play({ steps, until: 64 });
    assert.deepEqual(starts, []);
    for (const { message } of [ready, findCondition(resource, "Ready")])
      assert.match(message, /etcd was restored.*kubectl quorate confirm-off NODE -n \w+$/);
  });

  it("shows its loss if its former host boots into the restore, and its last host stays off", async () => {
    const steps = {
      20: { op: "store.backup" },
      22: [power(false, "node1"), { op: "transfer.link", node: "node3", up: false }],
      90: [power(false, "node2", "node3"), controllersDie(10), { op: "transfer.link", node: "node3" }],
      92: restore,
      94: power(true, "node3"),
      96: power(true, "node1"),
    };
    const guest = { jobs: { node2: { interval: 5 }, node3: { interval: 10 } } };
    const { starts, resource } = await play({ guest, steps, until: 160 });
    const [, lostSeconds] = starts.at(-1);
    assert.ok(lostSeconds > 40 && resource.status.lastFailover.ageOfDataSeconds >= lostSeconds, starts.join(" "));
  });

  const SENDS = {
    "is isolated": ["isolation.given-up", { 75: { op: "node.ring", node: "node1", up: false } }],
    ...(LONG && {
      "resumes a relocation": ["move.begin", { 19: { op: "service.move", service, target: "node3", mode: "restart" } }],
    }),
  };
  for (const [what, [event, cause]] of Object.entries(SENDS))
    it(`has no old disks dated as current by a former host that boots into the restore and ${what}`, async () => {
      const steps = {
        ...cause,
        18: { op: "transfer.link", node: "node3", up: false },
        20: { op: "store.backup" },
        22: power(false, "node1"),
        60: [power(false, "node2", "node3"), controllersDie(60), { op: "transfer.link", node: "node3" }],
        61: ["node4", "node5"].map((node) => ({ op: "agent.kill", node })),
        62: restore,
        64: power(true, "node3"),
        66: power(true, "node1"),
        76: ["node4", "node5"].map((node) => ({ op: "agent.start", node })),
      };
      const guest = { jobs: { node2: { interval: 5 }, node3: { interval: 10 } } };
      const world = await worldOf({ hosts: [...THREE, "node4", "node5"], guest, steps, until: 95 });
      assert.ok((await world.run()).some(({ kind, t }) => kind === event && t > 66));
      const times = world.api.all(DISK_INVENTORIES).flatMap(({ status }) => status.disks.map((disk) => disk.dataTime));
      times.push(...world.api.all(REPLICATION_JOBS).map(({ status }) => status.lastSyncTime));
      assert.ok(times.length === 5 && !times.some((time) => time > "2026-01-01T00:01:00Z"), times.join());
    });

  const CONFIRMED = {
    15: power(false, ...PAIR),
    17: power(true, "node2"),
    45: { op: "node.confirm-off", node: "node1" },
  };
  const ERASED_RUNS = { "a failover": { 15: power(false, "node1") }, ...(LONG && { "a confirmation": CONFIRMED }) };
  for (const [cause, erased] of Object.entries(ERASED_RUNS))
    it(`does not fail over to the disks of an erased run after ${cause}, which a user has given up`, async () => {
      const steps = {
        ...erased,
        12: { op: "store.backup" },
        90: power(false, "node2"),
        92: [restore, power(true, "node1")],
        130: power(true, "node2"),
        160: power(false, "node1"),
      };
      const guest = { max_data_age: 60, writes_every: 1, jobs: { node2: { interval: 10 } } };
      const world = await worldOf({ hosts: PAIR, guest, steps, until: 210 });
      const events = await world.run();
      assert.equal(world.recorder.violation, undefined);
      const starts = events.flatMap(({ kind, node }) => (kind === "data.start" ? node : []));
      assert.deepEqual(starts, ["node1", "node2", "node1"]);
      assert.equal(world.api.all(HA_RESOURCES)[0].status.state, "Recovery");
    });

  if (LONG)
    for (const [isHeard, what] of [
      [false, "shows no loss if its new host is cut off from the API server until it is lost"],
      [true, "shows its loss if its new host reaches the API server before it is lost"],
    ])
      it(what, async () => {
        const steps = {
          12: { op: "store.backup" },
          15: power(false, "node1"),
          70: { op: "api.reach", up: isHeard, alone: true, controllers: false, nodes: ["node2"] },
          72: [restore, power(true, "node1")],
          90: power(false, "node2"),
          92: restore,
        };
        const events = await (
          await worldOf({ hosts: PAIR, guest: { ...DAILY, writes_every: 1 }, steps, until: 160 })
        ).run();
        assert.equal(events.findLast(({ kind }) => kind === "data.start").node, "node1");
        const unshown = events.filter(({ kind }) => kind === "data.loss-not-shown");
        assert.deepEqual(
          unshown.map((event) => event.class),
          isHeard ? [] : ["exempt"],
        );
      });

  describe("and has run on node2 and then on node1, each without the other", () => {
    const want = (state) => ({ op: "service.want", service, state });
    const IN_TURN = { ...CONFIRMED, 12: MOVED[20], 80: power(false, "node2"), 82: [restore, power(true, "node1")] };
    const RETURNS = { 140: want("stopped"), 150: power(true, "node2"), 180: want("started") };
    const AGAIN = { 140: power(false, "node1"), 142: [restore, power(true, ...PAIR)] };
    const HISTORIES = {
      "node2 returns": { steps: RETURNS },
      ...(LONG && {
        "node2 returns after two starts": {
          steps: { ...RETURNS, 60: want("stopped"), 70: want("started") },
        },
        "another restore erases both": { steps: AGAIN },
        "another restore erases both, and node1 boots last": {
          steps: { ...AGAIN, 142: [restore, power(true, "node2")], 155: power(true, "node1") },
        },
      }),
    };
    for (const [when, { steps }] of Object.entries(HISTORIES))
      it(`continues from the disks of node1 if ${when}`, async () => {
        const guest = { writes_every: 1, ...DAILY };
        const world = await worldOf({ hosts: PAIR, guest, steps: { ...IN_TURN, ...steps }, until: 220 });
        chooseIfAsked(world, 195, "node1");
        const last = (await world.run()).findLast(({ kind }) => kind === "data.start");
        assert.equal(world.recorder.violation, undefined);
        assert.deepEqual([last.t > 142, last.node, last.record], [true, "node1", last.newest]);
      });

    const OVERRIDDEN = {
      12: MOVED[20],
      15: power(false, "node1", "node3"),
      20: { op: "quorum.override", expected_votes: 1, seconds: 3600 },
      40: ["node1", "node3"].map((node) => ({ op: "node.confirm-off", node })),
      80: power(false, "node2"),
      82: [restore, power(true, "node1", "node3")],
    };
    const FAILS = { 140: power(true, "node2"), 160: power(false, "node1") };
    const FAILS_FIRST = { 140: FAILS[160], 160: FAILS[140] };
    const HIGHER = { 60: want("stopped"), 70: want("started") };
    const UNSENT = { 138: { op: "transfer.link", node: "node1", up: false } };
    const FAILOVERS = {
      "after node2 has returned": FAILS,
      ...(LONG && {
        "before node2 returns": FAILS_FIRST,
        "before node2 returns with a higher number": { ...HIGHER, ...FAILS_FIRST },
        "and another restore erases the repair": {
          ...FAILS,
          135: MOVED[20],
          160: power(false, ...THREE),
          162: [restore, power(true, "node2", "node3")],
        },
      }),
    };
    for (const [when, steps] of Object.entries(FAILOVERS))
      it(`prefers a copy from node1 to the abandoned disks if node1 fails ${when}`, async () => {
        const guest = { writes_every: 1, jobs: { ...DAILY.jobs, node3: { interval: 10 } } };
        const { starts } = await play({ guest, steps: { ...OVERRIDDEN, ...UNSENT, ...steps }, until: 215 });
        assert.equal(starts.at(-1)[0], "node3");
      });

    if (LONG)
      it("forwards a copy from node1 to a node with a copy of the abandoned disks", async () => {
        const [hosts, majority] = [
          [...THREE, "node4", "node5"],
          ["node1", "node3", "node5"],
        ];
        const steps = {
          ...OVERRIDDEN,
          ...HIGHER,
          ...UNSENT,
          15: power(false, ...majority),
          20: { ...OVERRIDDEN[20], expected_votes: 2 },
          40: majority.map((node) => ({ op: "node.confirm-off", node })),
          80: power(false, "node2", "node4"),
          82: [restore, power(true, ...majority)],
          140: power(true, "node4"),
          150: ["node3", "node5"].map((node) => ({ op: "maintenance", node, enable: true })),
          160: FAILS[160],
        };
        const guest = { writes_every: 1, jobs: { ...DAILY.jobs, node3: { interval: 10 }, node4: { interval: 10 } } };
        const [node, lostWrites] = (await play({ hosts, guest, steps, until: 215 })).starts.at(-1);
        assert.deepEqual([node, lostWrites < 35], ["node4", true]);
      });

    const ERASED = {
      "live migration": [{ op: "service.move", service, target: "node3", mode: "live" }, "node3"],
      "storage move": [{ op: "volume.move", service, storage: "fast" }, "node1"],
    };
    for (const [what, [op, node]] of LONG ? Object.entries(ERASED) : [])
      it(`keeps a later ${what} that another restore erases`, async () => {
        const again = { 165: power(false, "node1", "node3"), 167: [restore, power(true, ...THREE)] };
        const guest = { writes_every: 1, jobs: { ...DAILY.jobs, node3: DAILY.jobs.node2 } };
        const { starts } = await play({
          guest,
          steps: { ...OVERRIDDEN, 135: MOVED[20], 137: op, ...again },
          choice: [215, node],
          until: 245,
        });
        assert.deepEqual([starts.length, starts.at(-1)], [3, [node, 0]]);
      });

    if (LONG)
      it("ignores a storage move on node2 after another restore", async () => {
        const again = { 140: power(false, "node1", "node3"), 142: [restore, power(true, ...THREE)] };
        const steps = {
          ...OVERRIDDEN,
          50: want("stopped"),
          55: want("started"),
          62: ERASED["storage move"][0],
          ...again,
        };
        const { starts } = await play({
          guest: { writes_every: 1, ...DAILY },
          steps,
          choice: [190, "node1"],
          until: 220,
        });
        assert.deepEqual([starts.length, starts.at(-1)], [4, ["node1", 0]]);
      });

    const SLOW = { op: "transfer.link", node: "node3", seconds: 5 };
    for (const step of LONG ? ["memory", "paused", "handOver"] : [])
      it(`survives the return of node2 during a live migration, at ${step}`, async () => {
        const steps = {
          ...OVERRIDDEN,
          135: { op: "migration.at", step, ops: [...power(true, "node2"), SLOW] },
          137: ERASED["live migration"][0],
        };
        const { starts, status, resource } = await play({ guest: { writes_every: 1, ...DAILY }, steps, until: 200 });
        assert.deepEqual([starts.length, resource.status.state, status.lastNodeName], [2, "Started", status.nodeName]);
      });

    if (LONG)
      it("continues from the disks of node1 if a majority had started it there", async () => {
        const steps = { ...OVERRIDDEN, ...HIGHER, ...RETURNS };
        const { starts } = await play({ guest: { writes_every: 1, ...DAILY }, steps, until: 195 });
        assert.deepEqual([starts.map(([node]) => node), starts.at(-1)[1]], [["node2", "node2", "node1", "node1"], 0]);
      });
  });

  if (LONG)
    it("gets no empty disks if the backup predates its first start", async () => {
      const want = (state) => ({ op: "service.want", service, state });
      const move = { ...MOVED[22], mode: "restart" };
      const steps = { ...MOVED, 22: move, 25: want("started"), 32: want("stopped"), 38: restore, 65: want("started") };
      const { starts } = await play({ guest: { want: "stopped", jobs: {} }, steps, until: 85 });
      assert.deepEqual(starts, [["node2", 0]]);
    });

  it("starts from its disk after a power cut of all hosts", async () => {
    const steps = { ...MOVED, 35: [power(false, ...THREE), controllersDie(5)], 37: restore, 40: power(true, ...THREE) };
    const { starts } = await play({ guest: { jobs: {} }, steps, until: 85 }, ["runs-forgotten", "data.loss-not-shown"]);
    assert.deepEqual(starts, [["node2", 0]]);
  });

  for (const [when, second] of Object.entries({ "with the others": 41, ...(LONG && { later: 100 }) }))
    it(`starts by onBoot alone if its new host boots ${when}`, async () => {
      const steps = {
        15: [
          { op: "guest.set", service, onBoot: true },
          { op: "service.delete", service },
        ],
        ...MOVED,
        35: [power(false, ...THREE), controllersDie(5)],
        37: restore,
        40: power(true, "node1", "node3"),
        [second]: power(true, "node2"),
      };
      assert.deepEqual((await play({ steps, until: second + 40 })).starts, [["node2", 0]]);
    });

  it("is not started by a rebooted host while its own agent is late", async () => {
    const api = (up, nodes) => ({ op: "api.reach", up, alone: true, ...(nodes && { nodes }) });
    const steps = {
      ...MOVED,
      35: [api(false), power(false, "node1"), controllersDie(20)],
      50: restore,
      55: [power(true, "node1"), api(true, ["node1"])],
      105: api(true),
    };
    const { starts, resource } = await play({ hosts: PAIR, steps, until: 125 }, [
      "ledger-forgotten",
      "guest.runs-twice",
    ]);
    assert.deepEqual([starts, resource.status.nodeName], [[], "node2"]);
  });

  /** node1 misses the failover, so only the ledger of node3 knows it. */
  const LOST = {
    20: { op: "store.backup" },
    22: power(false, "node1"),
    60: [power(false, ...THREE), controllersDie(5)],
    62: restore,
    65: power(true, "node1", "node3"),
  };

  if (LONG) {
    it("waits for its new host if its old disk is beyond its limit", async () => {
      const steps = { ...LOST, 130: power(true, "node2") };
      const { starts } = await play({ guest: { ...DAILY, max_data_age: 30 }, steps, until: 170 });
      assert.deepEqual(starts.slice(1), [["node2", 0]]);
    });

    it("asks for consent to its old disk if its new host stays off", async () => {
      const { resource } = await play({ guest: { ...DAILY, max_data_age: 30 }, steps: LOST, until: 125 });
      const { reason, message } = findCondition(resource, "Fresh");
      assert.equal(reason, "ConsentNeeded");
      assert.match(message, /It waits for node2/);
    });

    it("finds a disk that has also changed its storage", async () => {
      const steps = {
        15: MOVED[20],
        17: { op: "volume.move", service, storage: "fast" },
        32: MOVED[22],
        48: [power(false, ...THREE), controllersDie(5)],
        50: restore,
        53: power(true, "node2", "node3"),
        68: power(true, "node1"),
      };
      assert.deepEqual((await play({ guest: { jobs: {} }, steps, until: 115 })).starts, [["node2", 0]]);
    });

    it("shows its loss if its new host stays off and it has no limit", async () => {
      const { starts, resource } = await play({ steps: LOST, until: 130 });
      const [, [node, lost]] = starts;
      assert.equal(node, "node1");
      assert.ok(lost > 0 && resource.status.lastFailover.ageOfDataSeconds >= lost);
    });
  }
});

if (LONG)
  it("replication resumes after a restore has erased a stopped guest's failover", async () => {
    const want = (state) => ({ op: "service.want", service, state });
    const steps = {
      15: want("stopped"),
      25: MOVED[20],
      27: power(false, "node1"),
      50: { op: "job.run", service, target: "node3" },
      60: [restore, power(true, "node1")],
      80: want("started"),
    };
    const jobs = { node2: { interval: 10 }, node3: { interval: 10 } };
    const world = await worldOf({ guest: { jobs }, steps, until: 110 });
    await world.run();
    const reasons = world.api.all(REPLICATION_JOBS).map((job) => findCondition(job, "Ready").reason);
    assert.deepEqual(reasons, ["Scheduled", "Scheduled"]);
  });

describe("a Guest that was recreated after the backup of etcd", () => {
  const recreate = { op: "objects.reapply", kind: "Guest", name: service, seconds: 2, adopt_after: 5 };

  it("starts from its relabelled disks after a power cut", async () => {
    const steps = {
      15: MOVED[20],
      17: recreate,
      32: MOVED[22],
      45: [power(false, ...THREE), controllersDie(5)],
      47: restore,
      50: power(true, ...THREE),
    };
    assert.deepEqual((await play({ steps, until: 85 })).starts, [["node2", 0]]);
  });

  it("does not take the disks of a successor that runs under another name", async () => {
    const stop = { op: "service.want", service, state: "stopped" };
    const steps = { 12: { op: "snapshot.take", service }, 20: MOVED[20], 22: stop, 60: restore };
    const world = await worldOf({ guest: { jobs: { node2: { interval: 10 } } }, steps, until: 105, protection: true });
    world.time.at(35_000, () => {
      const [{ spec, status }] = world.api.all(GUESTS);
      for (const kind of [HA_RESOURCES, GUESTS]) remove(world, kind, service);
      const metadata = { namespace: NAMESPACE, name: "renamed" };
      create(world, GUESTS, { metadata, spec: { ...spec, vmid: status.vmid, runStrategy: "Always" } });
    });
    world.time.at(42_000, () => {
      const annotations = { [ADOPT_ANNOTATION]: adoptOn(world.api.all(GUESTS)[0].metadata.uid, "node1") };
      change(world, GUESTS, "renamed", { metadata: { annotations } });
    });
    const events = await world.run();
    const starts = events.filter(({ t, kind }) => t > 30 && kind === "start.ok");
    assert.deepEqual(
      starts.map(({ subject, at }) => [subject, at]),
      [["renamed", "node1"]],
    );
    const snapshot = world.api.all(GUEST_SNAPSHOTS).find(({ spec }) => spec.guestName === service);
    assert.equal(findCondition(snapshot, "Ready").reason, "OtherGuest");
  });

  if (LONG)
    it("needs consent to the last copy of the earlier Guest", async () => {
      const want = (state) => ({ op: "service.want", service, state });
      const steps = {
        20: MOVED[20],
        22: want("stopped"),
        35: power(false, "node2"),
        70: recreate,
        90: want("started"),
        130: [power(false, "node1"), controllersDie(10)],
        135: [restore, power(true, "node2")],
        190: { op: "node.confirm-off", node: "node1" },
      };
      const guest = { jobs: { node2: { interval: 10 } }, max_data_age: 20 };
      const { starts, resource } = await play({ guest, steps, until: 205 });
      assert.deepEqual([starts, findCondition(resource, "Fresh").reason], [[["node1", 0]], "ConsentNeeded"]);
    });
});

describe("a running guest that has just been adopted", () => {
  const after = (op) => ({
    steps: { 12: { op: "objects.reapply", kind: "Guest", name: service, seconds: 2, adopt_after: 3 }, 17.1: op },
    until: 28,
  });

  for (const [mode, kind] of Object.entries({ restart: "data.start", live: "data.resume" }))
    it(`moves in mode ${mode}`, async () => {
      const events = await (await worldOf(after({ ...MOVED[22], mode }))).run();
      const arrivals = events.filter((event) => event.t > 17 && /^data\.(start|resume)$/.test(event.kind));
      assert.deepEqual(
        arrivals.map((event) => [event.kind, event.node]),
        [[kind, "node2"]],
      );
    });

  it("leaves a final copy of its last run when it stops", async () => {
    const world = await worldOf(after({ op: "service.want", service, state: "stopped" }));
    await world.run();
    const stamps = world.api
      .all(DISK_INVENTORIES)
      .flatMap(({ status }) => status.disks.map(({ run, final }) => [run, final]));
    assert.deepEqual(stamps, [
      [2, true],
      [2, true],
    ]);
  });
});

if (LONG)
  describe("a pool that was suspended, and repaired before its host was lost", () => {
    const UNREPORTED = {
      "etcd is restored": { 100: MOVED[20], 200: [power(false, "node1"), restore] },
      "its agent is cut off": {
        100: { op: "api.reach", nodes: ["node1"], controllers: false, up: false, alone: true },
        200: power(false, "node1"),
      },
    };
    for (const [when, cause] of Object.entries(UNREPORTED))
      it(`does not hide the later writes if ${when}`, async () => {
        const steps = {
          ...cause,
          19: { op: "transfer.link", node: "node1", up: false },
          20: { op: "pool.suspend", node: "node1" },
          105: { op: "pool.mend", node: "node1" },
          230: { op: "node.confirm-off", node: "node1" },
        };
        const { starts, resource } = await play({ guest: { ...DAILY, max_data_age: 60 }, steps, until: 245 });
        const failovers = starts.filter(([node]) => node !== "node1");
        assert.deepEqual([failovers, findCondition(resource, "Fresh").reason], [[], "ConsentNeeded"]);
      });
  });

describe("a guest on a host that joined after the backup of etcd and is cut off", () => {
  const reapplyNode = (seconds) => ({ op: "objects.reapply", kind: "ClusterNode", name: "node4", seconds });
  const KINDS = { "under HA": {}, ...(LONG && { "without HA": { run_strategy: "Always" } }) };
  for (const [kind, strategy] of Object.entries(KINDS))
    it(`waits for that host's ClusterNode, and then for the confirmation that it is off (${kind})`, async () => {
      const steps = {
        12: reapplyNode(20),
        30: { op: "store.backup" },
        55: { op: "service.move", service, target: "node4", mode: "restart" },
        65: [{ op: "node.network", node: "node4", up: false }, restore],
        80: reapplyNode(1),
        95: [power(false, "node4"), { op: "node.confirm-off", node: "node4" }],
      };
      const guest = { machine: false, volumes: 0, ...strategy };
      const world = await worldOf({ hosts: [...THREE, "node4"], guest, steps, until: 115 });
      const waits = [];
      for (const at of [79_000, 94_000])
        world.time.at(at, () => waits.push(findCondition(world.api.all(CLUSTERS)[0], "StoreWentBack").message));
      const final = (await world.run()).find(({ kind }) => kind === "final");
      assert.deepEqual([world.recorder.violation, final.running_on], [undefined, "node1"]);
      assert.match(waits.join("\n"), /node4 .* apply its ClusterNode again\n.* confirm-off node4 -n \w+$/);
    });
});

if (LONG)
  describe("a volume that was removed", () => {
    const remove = { op: "volume.remove", service };
    const move = (target) => ({ op: "service.move", service, target, mode: "restart" });
    const outage = (at) => ({ [at]: power(false, ...THREE), [at + 2]: restore, [at + 4]: power(true, ...THREE) });
    const placeOf = ({ volumes }) => volumes.find(({ name }) => name === "disk2").lastNodeName;

    for (const hot_plug of [false, true])
      it(`since the backup keeps its node (hot-plug: ${hot_plug})`, async () => {
        const steps = { 15: MOVED[20], 17: remove, 25: move("node2"), ...outage(45) };
        const { starts, status } = await play({ guest: { ...DAILY, volumes: 2, hot_plug }, steps, until: 110 });
        assert.deepEqual([starts.length, starts.at(-1), placeOf(status)], [2, ["node2", 0], "node1"]);
      });

    it("since the backup is not attached to the running guest from a copy", async () => {
      const steps = { 15: MOVED[20], 17: remove, 25: move("node2"), 45: restore };
      const { status, starts } = await play({ guest: { ...DAILY, volumes: 2, hot_plug: true }, steps, until: 90 });
      assert.deepEqual([starts.length, placeOf(status)], [1, "node1"]);
    });

    it("before the backup, and used again since, has the node of its last use", async () => {
      const add = { op: "volume.add", service, name: "disk2" };
      const steps = { 15: remove, 20: move("node2"), 32: MOVED[20], 34: move("node1"), 46: add, 60: move("node2") };
      const guest = { ...DAILY, volumes: 2, hot_plug: true };
      const { status } = await play({ guest, steps: { ...steps, ...outage(80) }, until: 140 });
      assert.equal(placeOf(status), "node2");
    });
  });

it("a running guest's disk returns to the storage that the restored spec names", async () => {
  const steps = { 15: MOVED[20], 17: { op: "volume.move", service, storage: "fast" }, 35: restore };
  const { starts, status } = await play({ guest: { jobs: {} }, steps, until: 70 });
  assert.deepEqual([starts, status.volumes[0].moveCount], [[], 2]);
});

if (LONG)
  describe("one of two hosts that boots alone", () => {
    const CUT = { 20: power(false, ...PAIR), 25: power(true, "node1") };

    it("waits for the other, and names the confirmation", async () => {
      const { starts, ready } = await play({ hosts: PAIR, steps: CUT, until: 70 });
      assert.deepEqual([starts, ready.reason], [[], "HostsNotHeard"]);
      assert.match(ready.message, /kubectl quorate confirm-off node2/);
    });

    it("takes no backup or snapshot of its outdated disks after an etcd restore", async () => {
      const backUp = { op: "backup.take", service };
      const steps = {
        20: { op: "store.backup" },
        22: power(false, "node1"),
        60: [power(false, "node2"), controllersDie(3)],
        62: restore,
        64: power(true, "node1"),
        80: backUp,
        113: backUp,
        120: { op: "snapshot.take", service },
      };
      const world = await worldOf({ hosts: PAIR, protection: true, steps, until: 215 });
      await world.run();
      const requests = [...world.api.all(BACKUPS), ...world.api.all(GUEST_SNAPSHOTS)];
      assert.equal(requests.length, 3);
      for (const { status } of requests) assert.equal(status.snapshotName, undefined);
      for (const i of [0, 2])
        assert.match(findCondition(requests[i], "Ready").message, /cannot rule out an etcd restore/);
    });

    it("does not start from its copy when the other returns", async () => {
      const steps = { 30: power(false, ...PAIR), 35: power(true, "node2"), 85: power(true, "node1") };
      assert.deepEqual((await play({ hosts: PAIR, steps, until: 115 })).starts, [["node1", 0]]);
    });

    for (const [when, steps] of Object.entries({
      "is confirmed off": { ...CUT, 60: { op: "node.confirm-off", node: "node2" } },
      "was lost before": { 15: power(false, "node2"), 35: power(false, "node1"), 38: power(true, "node1") },
    }))
      it(`starts its guest if the other ${when}`, async () =>
        assert.deepEqual((await play({ hosts: PAIR, steps, until: 75 })).starts, [["node1", 0]]));
  });

if (LONG)
  describe("a recovery point expires after its notice", () => {
    const age = { op: "points.age" };
    async function kept(steps, recoveryPoints = {}) {
      const guest = { jobs: { node2: { interval: 10 } } };
      const world = await worldOf({ guest, steps: { ...steps, 75: age, 85: age }, until: 95, protection: true });
      const { name } = world.api.all(CLUSTERS)[0].metadata;
      world.time.at(70_000, () => change(world, CLUSTERS, name, { spec: { recoveryPoints } }));
      const counts = [];
      for (const at of [74_000, 84_000, 94_000])
        world.time.at(at, () => counts.push(world.disks.recoveryPointsOf(service)));
      await world.run();
      assert.equal(world.recorder.violation, undefined);
      return counts;
    }

    it("if a failover left it, only with a limit for lost writes", async () => {
      const steps = { 20: power(false, "node1"), 50: power(true, "node1") };
      assert.deepEqual(await kept(steps), [1, 1, 1]);
      assert.deepEqual(await kept(steps, { lostWritesMaxAgeDays: 14 }), [1, 1, 0]);
    });

    it("if a user's restore left it", async () => {
      const [take, back] = ["snapshot.take", "snapshot.restore"].map((op) => ({ op, service }));
      const want = (state) => ({ op: "service.want", service, state });
      assert.deepEqual(await kept({ 15: take, 25: want("stopped"), 35: back, 45: want("started") }), [1, 1, 0]);
    });
  });

it("a source whose clock is ahead does not hide the age of its copy", async () => {
  const { starts, resource } = await play({
    guest: { jobs: { node2: { interval: 5 } }, max_data_age: 15 },
    steps: {
      15: { op: "clock.step", node: "node1", seconds: 120 },
      30: { op: "transfer.link", node: "node2", up: false },
      55: power(false, "node1"),
    },
    until: 80,
  });
  assert.deepEqual([starts, findCondition(resource, "Fresh").reason], [[], "ConsentNeeded"]);
});

if (LONG)
  it("a source whose clock is behind causes no needless consent", async () => {
    const { starts, resource } = await play({
      guest: { jobs: { node2: { interval: 5 } }, max_data_age: 30 },
      steps: { 15: { op: "clock.step", node: "node1", seconds: -3600 }, 30: power(false, "node1") },
      until: 60,
    });
    assert.equal(starts[0][0], "node2");
    assert.ok(resource.status.lastFailover.ageOfDataSeconds <= 30);
  });

if (LONG)
  it("a quorum override that had ended before the restore does not suspend failovers again", async () => {
    const steps = {
      15: { op: "quorum.override", expected_votes: 1, seconds: 3600 },
      20: { op: "store.backup" },
      22: { op: "quorum.override" },
      30: restore,
      60: power(false, "node1"),
    };
    const { starts } = await play({ steps, until: 110 });
    assert.equal(starts[0]?.[0], "node2");
  });

if (LONG)
  it("a restore is detected although its backup reports an earlier one as settled", async () => {
    const steps = { 15: { op: "store.backup" }, 20: restore, 60: MOVED[22], 80: [controllersDie(15), restore] };
    const world = await worldOf({ steps, until: 130 });
    const backUp = () => {
      if (findCondition(world.api.all(CLUSTERS)[0], "StoreWentBack")?.status !== "False") world.time.after(5, backUp);
      else world.restore = world.api.backup();
    };
    world.time.at(20_000, backUp);
    const events = await world.run();
    assert.equal(events.filter(({ kind }) => kind === "store.settled").length, 2);
    assert.deepEqual([world.recorder.violation, world.api.all(GUESTS)[0].status.nodeName], [undefined, "node2"]);
  });

if (LONG)
  it("a restore may wait one fence delay for a node that never joined", async () => {
    const nodes = Object.fromEntries(THREE.map((name) => [name, { power: true, network: true }]));
    const world = await makeWorld(
      parseScenario({
        cluster: { watchdog_seconds: 40, deadlines: false },
        setup: {
          nodes: { ...nodes, absent: { power: false, network: true, joined: false } },
          services: { [service]: { node: "node1", want: "started", volumes: 1, ...DAILY } },
        },
        steps: [[{ op: "store.backup" }], power(false, ...THREE), [restore], power(true, ...THREE)],
        step_times: [12, 20, 22, 25],
        end_time: 135,
      }),
    );
    const events = await world.run();
    assert.equal(world.recorder.violation, undefined);
    assert.equal(events.find(({ kind }) => kind === "final").running_on, "node1");
  });

if (LONG)
  it("dates a running guest's snapshot as current, even in an unverified boot", async (t) => {
    const world = await worldOf({ protection: true, steps: { 40: { op: "snapshot.take", service } }, until: 45 });
    world.time.at(30_000, () => t.mock.method(Ledger.prototype, "isNewBoot", () => true));
    await world.run();
    const [{ snapshots }] = world.disks.pool("node1").volumes.values();
    const { stamp, createdAt } = snapshots.find(({ name }) => name.includes("-user-"));
    assert.ok(createdAt - Date.parse(stamp.dataTime) / 1000 <= 1);
  });
