/**
 * Histories with two sites that the random search has found, and the planted defects of progress and of bounded loss.
 */
import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { LONG } from "../../lib/testing/long.ts";
import { parseScenario, readScenario, type Scenario } from "../scenario.ts";
import { verify } from "../testing/checks.ts";
import { untilViolation } from "../testing/runs.ts";
import { overlapTable, PAIRS } from "./overlaps.ts";
import { SiteWorld } from "./site-world.ts";

const FOLDER = join(import.meta.dirname, "scenarios");

async function violations(scenario: Scenario) {
  const events = await untilViolation(scenario);
  const kinds = events.flatMap((event) => (event.class === "violation" ? [event.kind] : []));
  if (kinds.length === 0) for (const check of scenario.checks) verify(check, events);
  return kinds;
}

for (const file of LONG ? readdirSync(FOLDER) : ["restore-at-standby.json"]) {
  const scenario = readScenario(join(FOLDER, file));
  test(scenario.description, async () => assert.deepEqual(await violations(scenario), []));
}

test("a new mirror reports a missing link only after the agents have had time to connect", async () => {
  const nodes = Object.fromEntries(["a1", "b1"].map((name) => [name, { power: true, network: true, site: name[0] }]));
  const setup = { nodes, services: { s100: { node: "a1", volumes: 1, mirror: { interval: 10, from: 10 } } } };
  const steps = [[{ op: "sites.link", site: "a", up: false }]];
  const world = await SiteWorld.make(parseScenario({ setup, steps, step_times: [1], end_time: 41 }));
  const reasons = [];
  for (const ms of [16_000, 40_000])
    world.time.at(ms, () => reasons.push(world.record(world.clusterOf("a1"), "s100").status.transfer?.reason));
  await world.run();
  assert.deepEqual(reasons, [undefined, "NetworkUnreachable"]);
});

const SLOW_MOVE = [
  { op: "transfer.link", node: "a3", seconds: 25, only_full: true },
  { op: "service.move", service: "m100", target: "a3", mode: "live" },
];
const PLANTED = [
  ["move-stops-jobs", SLOW_MOVE, "loss.job-delayed"],
  ["promotion-never-ends", [{ op: "promote", site: "b", all: true }], "progress.unfinished"],
] as const;

for (const [defect, ops, kind] of LONG ? PLANTED : []) {
  test(`the planted defect ${defect} is a violation ${kind}`, async () => {
    const nodes = ["a1", "a2", "a3", "b1"].map((name) => [name, { power: true, network: true, site: name[0] }]);
    const m100 = { node: "a1", machine: true, volumes: 1, mirror: { interval: 10 }, jobs: { a2: { interval: 10 } } };
    const setup = { nodes: Object.fromEntries(nodes), services: { m100 } };
    const scenario = parseScenario({ setup, steps: [ops], step_times: [20], settled_at: 160, end_time: 161 });
    assert.equal((await violations({ ...scenario, defect }))[0], kind);
    assert.deepEqual(await violations(scenario), []);
  });
}

for (const seconds of LONG ? [1, 20] : [])
  test(`a planned promotion ends a synchronous copy whose final snapshot takes ${seconds} s`, async () => {
    const nodes = ["a1", "a2", "a3", "b1"].map((name) => [name, { power: true, network: true, site: name[0] }]);
    const jobs = { a2: { schedule: "daily", synchronous: "Continue" } };
    const m100 = { node: "a1", machine: true, volumes: 1, mirror: { interval: 10 }, jobs };
    const setup = { nodes: Object.fromEntries(nodes), services: { m100 } };
    const steps = [[{ op: "transfer.link", node: "a2", seconds }], [{ op: "promote", site: "b", all: true }]];
    const times = { step_times: [19, 20], settled_at: 45, end_time: 46 };
    const events = await untilViolation(parseScenario({ cluster: { standby_copies: 1 }, setup, steps, ...times }));
    const notable = events.filter((event) => event.class === "violation" || event.kind === "sync.kept");
    assert.deepEqual(
      notable.map(({ kind }) => kind),
      seconds === 1 ? [] : ["sync.kept"],
    );
  });

if (LONG)
  test("a standby role from an etcd backup does not end a synchronous copy", async () => {
    const nodes = ["a1", "a2", "a3", "b1"].map((name) => [name, { power: true, network: true, site: name[0] }]);
    const jobs = { a2: { schedule: "daily", synchronous: "Continue" } };
    const m100 = { node: "a1", machine: true, volumes: 1, mirror: { interval: 10 }, jobs };
    const setup = { nodes: Object.fromEntries(nodes), services: { m100 } };
    const [toB, toA] = ["b", "a"].map((site) => ({ op: "promote", site, all: true }));
    const [backup, restore] = ["store.backup", "store.restore"].map((op) => ({ op, site: "a" }));
    const steps = [[toB], [backup], [toA], [{ op: "node.power", node: "a1", on: false }, restore]];
    const times = { step_times: [15, 28, 30, 55], end_time: 70 };
    const events = await untilViolation(parseScenario({ cluster: { standby_copies: 1 }, setup, steps, ...times }));
    assert.ok(events.some(({ t, kind, state }) => t > 30 && kind === "sync.record" && state === "InSync"));
    assert.deepEqual(
      events.filter((event) => event.class === "violation" || event.kind === "sync.kept"),
      [],
    );
  });

if (LONG)
  test("an unplanned promotion starts from the second standby copy if the first one's pool has failed", async () => {
    const nodes = ["a1", "b1", "b2", "b3"].map((name) => [name, { power: true, network: true, site: name[0] }]);
    const s100 = { node: "a1", volumes: 1, mirror: { interval: 10 } };
    const setup = { nodes: Object.fromEntries(nodes), services: { s100 } };
    const steps = [
      [{ op: "site.power", site: "a", on: false }],
      [{ op: "pool.lose", node: "b1" }],
      [{ op: "promote", site: "b", all: true, unplanned: true }],
    ];
    const times = { step_times: [25, 26, 110], end_time: 150 };
    const events = await untilViolation(parseScenario({ cluster: { standby_copies: 2 }, setup, steps, ...times }));
    assert.equal(events.findLast(({ kind }) => kind === "data.start").node, "b2");
  });

if (LONG)
  test("only the ledger holds a promoted guest whose copy and backup of etcd predate its mirror", async () => {
    const scenario = readScenario(join(FOLDER, "etcd-from-before-mirror.json"));
    assert.ok((await violations({ ...scenario, defect: "mirror-forgotten" })).includes("guest.runs-twice"));
  });

test("the table names the pairs of operations that have not overlapped", () => {
  const seen = Object.fromEntries(PAIRS.filter((pair) => !pair.includes("Drill")).map((pair) => [pair, 5]));
  assert.match(overlapTable({ ...seen, "Start+Drill": 1 }), /^never overlapped: Stop\+Drill, Failover\+Drill/m);
});

if (LONG)
  for (const hot_plug of [true, false])
    test(`a volume that the peer removed starts empty after a failback, ${hot_plug ? "with" : "without"} hot-plug`, async () => {
      const nodes = Object.fromEntries(
        ["a1", "b1"].map((name) => [name, { power: true, network: true, site: name[0] }]),
      );
      const services = { m100: { node: "a1", machine: true, volumes: 2, hot_plug, mirror: { interval: 10 } } };
      const op = (name, fields) => [{ op: name, service: "m100", ...fields }];
      const steps = {
        25: op("promote", { site: "b" }),
        45: op("volume.remove"),
        50: op("service.want", { state: "stopped" }),
        55: op("service.want", { state: "started" }),
        80: op("promote", { site: "a" }),
        100: op("volume.add", { name: "disk2" }),
        ...(!hot_plug && {
          105: op("service.want", { state: "stopped" }),
          110: op("service.want", { state: "started" }),
        }),
        124: op("delay"),
      };
      const script = { steps: Object.values(steps), step_times: Object.keys(steps).map(Number), end_time: 125 };
      const setup = { nodes, services };
      const world = await SiteWorld.make(parseScenario({ cluster: { protection: true }, setup, ...script }));
      const pool = world.disks.pool("a1");
      const disk = () => pool.find({ vmid: 100, volume: "disk2" });
      let beforeAddition;
      world.time.at(99_000, () => (beforeAddition = [disk(), pool.recoveryPoints.size]));
      assert.deepEqual(
        (await world.run()).filter((event) => event.class === "violation"),
        [],
      );
      assert.deepEqual(beforeAddition, [undefined, 1]);
      assert.ok(disk().content.number > 100, "the guest writes to a new disk");
    });
