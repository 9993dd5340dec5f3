/**
 * One short history for each operation. No rule is violated in it, and each planted defect violates the rule that is
 * meant for it.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { GUESTS, RESTORES } from "../../crds/index.ts";
import { LONG } from "../../lib/testing/long.ts";
import { remove } from "../administration.ts";
import { parseScenario } from "../scenario.ts";
import { untilViolation } from "../testing/runs.ts";
import { simulate, World } from "../world.ts";
import { STATUS_DEFECTS } from "./defects.ts";

const service = "m101";
const op = (name, fields = {}) => ({ op: name, service, ...fields });
const want = (state) => op("service.want", { state });
const power = (node, on) => ({ op: "node.power", node, on });

/** `ends`: how the operations end, in order. `starts`: guest and node of each start after the first. */
const HISTORIES = {
  "a snapshot is restored, and the copy has the restored data when the host fails": {
    steps: {
      8: op("snapshot.take"),
      12: want("stopped"),
      16: op("snapshot.restore"),
      25: power("node1", false),
      26: want("started"),
    },
    end: 65,
    ends: ["snapshot Available", "snapshot-restore Succeeded"],
    starts: ["m101 node2"],
    defect: "restores-one-volume",
    by: "status.restore-false",
  },
  "a backup is restored as a new guest and in place, also over a volume that was added since": {
    steps: {
      8: [op("backup.take"), op("volume.add"), op("volume.grow")],
      16: [op("backup.restore", { as: "m102" }), want("stopped")],
      20: want("started"),
      24: want("stopped"),
      28: op("backup.restore"),
      44: want("started"),
    },
    ends: ["backup Completed", "backup-restore Completed", "backup-restore Completed"],
    end: 50,
    starts: ["m101 node1", "m101 node1"],
  },
  "a clone and a drill run beside their guest, and nothing of them or of the deleted snapshot is left": {
    steps: {
      8: op("snapshot.take"),
      10: op("guest.clone", { as: "m200" }),
      14: op("drill.run"),
      25: op("snapshot.delete"),
    },
    ends: ["snapshot Available", "clone Filled", "drill Passed", "snapshot Destroyed"],
    end: 45,
    starts: ["m200 node1"],
    defect: "drill-keeps-disks",
    by: "leak",
  },
  "a snapshot that is deleted while a copy is away does not return when the guest fails over there": {
    steps: {
      8: op("snapshot.take"),
      25: { op: "agent.kill", node: "node2" },
      26: op("snapshot.delete"),
      40: { op: "agent.ensure", node: "node2" },
      75: power("node1", false),
    },
    long: true,
    end: 125,
    ends: ["snapshot Available", "snapshot Destroyed"],
    starts: ["m101 node2"],
  },
  "a backup whose pool is suspended leaves no open snapshot": {
    steps: {
      7: { op: "store.reach", seconds: 5 },
      8: op("backup.take"),
      10: { op: "pool.suspend", node: "node1" },
      60: { op: "pool.mend", node: "node1" },
    },
    long: true,
    end: 130,
    ends: ["backup CommandTimeout"],
    starts: [],
  },
  "a backup continues after an orderly reboot of its node, and is listed once": {
    steps: {
      7: { op: "store.reach", seconds: 5 },
      8: op("backup.take"),
      12: { op: "node.reboot", node: "node1" },
    },
    long: true,
    end: 80,
    ends: ["backup Completed"],
    starts: ["m101 node1"],
  },
  "a backup leaves nothing open of a volume that was removed while its node was off": {
    steps: {
      7: { op: "store.reach", seconds: 5 },
      8: op("backup.take"),
      12: power("node1", false),
      13: op("volume.remove"),
      // A node that returns within a minute of its fence resumes the backup.
      100: power("node1", true),
    },
    long: true,
    end: 190,
    ends: ["backup NodeLost"],
    starts: ["m101 node2"],
  },
  "a backup waits out an outage of its store, and one that begins during the outage fails": {
    steps: {
      8: op("backup.take"),
      11: { op: "store.reach", up: false },
      15: { op: "store.reach", up: true },
      22: op("backup.take"),
      32: [{ op: "store.reach", up: false }, op("backup.take")],
      50: { op: "store.reach", up: true },
    },
    ends: ["backup Completed", "backup Completed", "backup StoreUnreachable"],
    long: true,
    end: 60,
    starts: [],
    defect: "backup-reuses-pieces",
    by: "status.backup-false",
  },
  "a guest that powers off is started again, and fails over without its removed volume": {
    steps: { 8: op("guest.shutdown"), 14: op("volume.remove"), 30: power("node1", false) },
    long: true,
    end: 70,
    ends: [],
    starts: ["m101 node1", "m101 node2"],
  },
  "a guest that hangs is killed and started again": {
    long: true,
    steps: { 8: op("guest.hang") },
    end: 220,
    ends: [],
    starts: ["m101 node1"],
  },
  "a snapshot that is deleted and applied again is taken again": {
    steps: { 8: op("snapshot.take"), 12: op("operation.delete", { kind: "snapshot", seconds: 15 }) },
    long: true,
    end: 35,
    ends: ["snapshot Available", "snapshot Destroyed", "snapshot Available"],
    starts: [],
  },
  "a guest is not Fresh when its copy is older than its limit": {
    guest: { max_data_age: 10, jobs: { node2: { schedule: "daily" } } },
    long: true,
    steps: {},
    end: 220,
    ends: [],
    starts: [],
    defect: "copy-seems-fresh",
    by: "status.not-fresh",
  },
};

function scenarioOf({ steps, end, guest }, defect?) {
  const node = { power: true, network: true };
  const machine = { node: "node1", machine: true, volumes: 2, jobs: { node2: { interval: 10 } }, ...guest };
  return parseScenario({
    cluster: { protection: true },
    defect,
    settled_at: end - 1,
    end_time: end,
    setup: { nodes: { node1: node, node2: node, node3: node }, services: { [service]: machine } },
    // The last step keeps the world from ending as soon as it is healthy.
    steps: [...Object.values(steps).map((ops) => [ops].flat()), [{ op: "delay" }]],
    step_times: [...Object.keys(steps).map(Number), end - 1],
  });
}

const ofKind = (events, kind) => events.filter((event) => event.kind === kind);
const violations = (events) => events.filter((event) => event.class === "violation");

for (const [name, history] of Object.entries(HISTORIES)) {
  if (history.long && !LONG) continue;
  test(name, async () => {
    const events = await simulate(scenarioOf(history));
    assert.deepEqual(violations(events), []);
    const ends = ofKind(events, "operation.end").map(({ operation, outcome }) => `${operation} ${outcome}`);
    assert.deepEqual(ends, history.ends);
    const starts = ofKind(events, "data.start").map(({ subject, node }) => `${subject} ${node}`);
    assert.deepEqual(starts.slice(1), history.starts);
  });
  if (history.defect === undefined) continue;
  test(`the planted defect ${history.defect} is found by ${history.by}`, async () => {
    const events = await untilViolation(scenarioOf(history, history.defect));
    assert.equal(violations(events)[0]?.kind, history.by);
  });
}

test("a restore fails without a new Guest while a host has the disks of the deleted one", async () => {
  const steps = { 8: op("backup.take"), 16: want("stopped"), 24: op("backup.restore", { as: service }) };
  const world = await World.make(scenarioOf({ steps, end: 28 }));
  world.time.at(20_000, () => remove(world, GUESTS, service));
  await world.run();
  const [{ status }] = world.api.all(RESTORES);
  assert.deepEqual([status.phase, world.api.all(GUESTS)], ["Failed", []]);
  assert.match(status.conditions[0].message, /node1 still has the disks.*adopt m101.*--in-place.*--as/);
});

test("a restore warns if no copy has received its data", async () => {
  const warns = async (more) => {
    const steps = { 8: op("backup.take"), 16: want("stopped"), ...more, 24: op("backup.restore") };
    const ends = ofKind(await simulate(scenarioOf({ steps, end: 45 })), "operation.end");
    const { outcome, message } = ends.find(({ operation }) => operation === "backup-restore");
    assert.equal(outcome, "Completed");
    return message.includes("no copy is known to have this data");
  };
  assert.equal(await warns({}), false);
  assert.equal(await warns({ 22: power("node2", false) }), true);
});

test("each planted defect has a history", () => {
  const shown = Object.values(HISTORIES).flatMap(({ defect }) => defect ?? []);
  assert.deepEqual(shown.sort(), Object.keys(STATUS_DEFECTS).sort());
});
