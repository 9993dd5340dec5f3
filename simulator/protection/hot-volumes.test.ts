/**
 * Volumes that a running machine gets and loses. The last volume of a history is attached only if all jobs work again.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { parseScenario } from "../scenario.ts";
import { simulate } from "../world.ts";

const service = "m101";
const op = (name, fields = {}) => ({ op: name, service, ...fields });
const power = (node, on) => ({ op: "node.power", node, on });
const link = (node, fields) => ({ op: "transfer.link", node, ...fields });
const add = op("volume.add");
const migrate = (target, mode = "live") => op("service.move", { target, mode });

/**
 * @returns the starts, live migrations and attached volumes after the first start. A start with older data is a
 * failover
 */
async function play(steps, end, targets = ["node2"], job = {}) {
  const node = { power: true, network: true };
  const jobs = Object.fromEntries(targets.map((target) => [target, { schedule: "daily", ...job }]));
  const machine = { node: "node1", machine: true, hot_plug: true, volumes: 1, jobs };
  const ordered = Object.entries(steps).sort(([a], [b]) => a - b);
  const events = await simulate(
    parseScenario({
      cluster: { protection: true },
      settled_at: end - 1,
      end_time: end,
      setup: { nodes: { node1: node, node2: node, node3: node }, services: { [service]: machine } },
      steps: [...ordered.map(([, ops]) => [ops].flat()), [{ op: "delay" }]],
      step_times: [...ordered.map(([time]) => Number(time)), end - 1],
    }),
  );
  assert.deepEqual(
    events.filter((event) => event.class === "violation"),
    [],
  );
  const shown = events.filter(({ kind }) => /^data\.(start|resume|plug)$/.test(kind)).slice(1);
  return shown.map(
    ({ kind, node, volume, record, newest }) => `${volume ?? (record === newest ? kind.slice(5) : "failover")} ${node}`,
  );
}

test("a new volume is replicated at once, is attached, and fails over", async () => {
  assert.deepEqual(await play({ 20: add, 32: power("node1", false) }, 60), ["disk-1 node1", "failover node2"]);
});

test("a volume waits for its copy, and a failover meanwhile creates it", async () => {
  const steps = { 20: [link("node2", { up: false }), add], 30: power("node1", false), 31: link("node2") };
  const later = { 70: power("node1", true), 110: add };
  assert.deepEqual(await play({ ...steps, ...later }, 130), ["failover node2", "disk-2 node2"]);
});

test("a shutdown sends the final sync to a copy that lacks the new volume", async () => {
  const steps = {
    40: [link("node2", { seconds: 900, only_full: true }), add],
    50: { op: "node.shutdown", node: "node1" },
  };
  assert.deepEqual(await play(steps, 140), ["start node2"]);
});

test("a job keeps its interval during the first copy of a volume", async () => {
  const steps = { 30: [link("node2", { seconds: 50, only_full: true }), add] };
  assert.deepEqual(await play(steps, 95, ["node2"], { interval: 10 }), ["disk-1 node1"]);
});

test("a copy of a volume that a failover has recreated is replaced", async () => {
  const run = (target) => op("job.run", { target });
  const steps = { 20: [link("node2", { seconds: 900, only_full: true }), add], 30: run("node3"), 35: run("node2") };
  const later = { 40: power("node1", false), 41: link("node2"), 75: migrate("node3") };
  assert.deepEqual(await play({ ...steps, ...later }, 100, ["node2", "node3"]), ["failover node2", "resume node3"]);
});

const removed = {
  10: add,
  24: op("snapshot.take"),
  30: op("job.run", { target: "node2" }),
  36: op("volume.remove"),
  60: op("job.run", { target: "node2" }),
};
const addAgain = op("volume.add", { name: "disk-1" });

test("a volume that is added again waits for its copy, and a failover meanwhile leaves it behind", async () => {
  const steps = { 66: [link("node2", { up: false }), addAgain], 80: power("node1", false), 81: link("node2") };
  const back = { 115: power("node1", true), 150: migrate("node1") };
  const expected = ["disk-1 node1", "failover node2", "resume node1", "disk-1 node1"];
  assert.deepEqual(await play({ ...removed, ...steps, ...back }, 185), expected);
});

test("a volume that is added again waits for its copy also if the job reports only once a minute", async () => {
  const steps = {
    10: add,
    24: op("snapshot.take"),
    36: op("volume.remove"),
    55: [link("node2", { up: false }), addAgain],
  };
  assert.deepEqual(await play({ ...steps, 65: link("node2") }, 110, ["node2"], { interval: 5 }), [
    "disk-1 node1",
    "disk-1 node1",
  ]);
});

test("a volume that is added again fails over once it is attached", async () => {
  const steps = { ...removed, 66: addAgain, 80: power("node1", false) };
  assert.deepEqual(await play(steps, 120), ["disk-1 node1", "disk-1 node1", "failover node2"]);
});

test("a volume that is added again stays behind in a live migration while it waits for a copy", async () => {
  const steps = { 60: [op("job.run", { target: "node2" }), op("job.run", { target: "node3" })] };
  const later = {
    66: [link("node3", { up: false }), addAgain],
    75: migrate("node2"),
    95: link("node3"),
    110: migrate("node1"),
  };
  const expected = ["disk-1 node1", "resume node2", "resume node1", "disk-1 node1"];
  assert.deepEqual(await play({ ...removed, ...steps, ...later }, 150, ["node2", "node3"]), expected);
});

for (const mode of ["live", "restart"])
  test(`a volume that waits for a copy travels with a migration (${mode})`, async () => {
    const steps = { 18: [link("node3", { up: false }), add], 25: migrate("node2", mode), 45: link("node3") };
    const later = { 46: op("job.run", { target: "node3" }), 60: add };
    const arrival = mode === "live" ? ["resume node2", "disk-1 node2"] : ["start node2"];
    assert.deepEqual(await play({ ...steps, ...later }, 80, ["node2", "node3"]), [...arrival, "disk-2 node2"]);
  });

test("a volume that is added during a live migration is attached after it, and a removed one stays behind", async () => {
  const steps = { 10: migrate("node2"), 11: add, 45: op("volume.remove"), 55: migrate("node3"), 80: add };
  assert.deepEqual(await play(steps, 100), ["resume node2", "disk-1 node2", "resume node3", "disk-2 node3"]);
});

test("a removed volume is attached again when the guest is back on its node, and follows it", async () => {
  const steps = { 10: add, 22: op("volume.remove"), 28: migrate("node2"), 45: migrate("node1") };
  const later = { 65: op("volume.add", { name: "disk-1" }), 80: migrate("node2") };
  const expected = ["disk-1 node1", "resume node2", "resume node1", "disk-1 node1", "resume node2"];
  assert.deepEqual(await play({ ...steps, ...later }, 100), expected);
});

test("a volume is attached when its pool has space again", async () => {
  const steps = { 10: [{ op: "pool.fill", node: "node1" }, add], 20: { op: "pool.mend", node: "node1" } };
  assert.deepEqual(await play(steps, 50), ["disk-1 node1"]);
});

for (let second = 20.5; second < 42; second += 1.5) {
  const slow = { 19: [link("node2", { seconds: 3 }), link("node3", { seconds: 5 })], 20: add };
  const fast = [link("node2"), link("node3")];
  test(`no failover is refused when the host fails at second ${second}`, async () => {
    const steps = { ...slow, [second]: [power("node1", false), ...fast], 90: power("node1", true), 130: add };
    assert.match((await play(steps, 160, ["node2", "node3"])).join(), /^(disk-1 node1,)?failover (\w+),disk-2 \2$/);
  });
  test(`the volume is attached when the agent restarts at second ${second}`, async () => {
    const restart = {
      [second]: { op: "agent.kill", node: "node1" },
      [second + 2]: { op: "agent.ensure", node: "node1" },
    };
    assert.deepEqual(await play({ ...slow, ...restart }, 90, ["node2", "node3"]), ["disk-1 node1"]);
  });
}
