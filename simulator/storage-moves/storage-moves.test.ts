/** Storage moves with the shipped agents and controllers. The long form has each fault at each step. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { LONG, share } from "../../lib/testing/long.ts";
import { parseScenario } from "../scenario.ts";
import { simulate } from "../world.ts";
import { moveFaults } from "./faults.ts";
import { MOVE_STEPS } from "./steps.ts";

const service = "m101";
const FAULTS = moveFaults(service, "node2");
const op = (name, fields = {}) => ({ op: name, service, ...fields });
const move = (storage = "fast") => op("volume.move", { storage });
const at = (step, ...ops) => ({ op: "volume.at", step, ops });
const power = (node, on) => ({ op: "node.power", node, on });

/**
 * The simulator's rules check the data at each start, each copy after each write, and leaks at the end.
 * @returns the events of a kind
 */
async function play(steps, end, guest = {}) {
  const node = { power: true, network: true };
  const jobs = { node3: { schedule: "daily" } };
  const machine = { node: "node1", machine: true, hot_plug: true, volumes: 2, writes_every: 1, jobs, ...guest };
  const events = await simulate(
    parseScenario({
      ...{ cluster: { transfer_network: true }, settled_at: end - 1, end_time: end },
      setup: { nodes: { node1: node, node2: node, node3: node }, services: { [service]: machine } },
      steps: [...Object.values(steps).map((ops) => [ops].flat()), [{ op: "delay" }]],
      step_times: [...Object.keys(steps).map(Number), end - 1],
    }),
  );
  assert.deepEqual(
    events.filter((event) => event.class === "violation"),
    [],
  );
  return (kind) => events.filter((event) => event.kind === kind);
}

const moved = (of) => of("data.moved").map(({ node, storage }) => `${node} ${storage}`);
const starts = (of) => of("data.start").map(({ node }) => node);

/** The fault strikes at the step. The final restart shows that nothing of the move holds the guest. */
async function survives(name, step, before = []) {
  const fault = FAULTS[name];
  const restartAt = (LONG ? 70 : 32) + (fault.seconds ?? 0);
  const steps = { 7: before, 12: [{ op: "volume.at", step, ...fault }, move()] };
  const of = await play({ ...steps, [restartAt]: op("guest.request", { action: "Restart" }) }, restartAt + 12);
  const struck = of("inject").filter(({ t, cmd }) => t > 12 && cmd.op === fault.ops[0].op);
  assert.ok(struck.length > 0, "the fault has struck");
  assert.ok(of("data.start").at(-1).t > restartAt, "it can be restarted");
  if (!fault.boots) assert.equal(starts(of).length, 2, "it has not booted in between");
  const storage = of("data.moved").at(-1)?.storage ?? "tank";
  assert.equal(storage, name === "the edit is reverted" ? "tank" : "fast");
  return of;
}

test("a machine moves with its snapshot and back, never boots, and fails over afterwards", async () => {
  const steps = { 7: op("snapshot.take"), 12: move(), 30: move("tank"), 48: power("node1", false) };
  const of = await play({ ...steps, 75: power("node1", true) }, 95);
  assert.deepEqual(moved(of), ["node1 fast", "node1 fast", "node1 tank", "node1 tank"]);
  assert.deepEqual(starts(of), ["node1", "node3"]);
});

for (const machine of LONG ? [true, false] : [true])
  test(`the old disks of a ${machine ? "running" : "stopped"} guest expire after its move`, async () => {
    const steps = { 7: machine ? [] : op("service.want", { state: "stopped" }), 12: move(), 30: op("points.age") };
    const left = (of) => of("final").find(({ subject }) => subject === service).branches;
    if (LONG) assert.equal(left(await play(steps, 35, { machine })), 2);
    assert.equal(left(await play({ ...steps, 33: op("points.age") }, 37, { machine })), 0);
  });

test("a guest that cannot switch disks moves when it is stopped, and loses nothing", async () => {
  const want = (state) => op("service.want", { state });
  const of = await play({ 8: move(), 14: want("stopped"), 30: want("started") }, 40, { machine: false });
  assert.ok(of("data.moved")[0].t > 14);
  const { record, newest } = of("data.start")[1];
  assert.equal(record, newest);
});

if (LONG)
  test("the disks of a guest that was relocated while stopped move without a scheduled run", async () => {
    const relocate = op("service.move", { target: "node3", mode: "restart" });
    const of = await play({ 8: op("service.want", { state: "stopped" }), 18: relocate, 28: move() }, 60);
    assert.deepEqual(moved(of), ["node3 fast", "node3 fast"]);
  });

for (const second of LONG ? [15, 18] : [])
  test(`a move that is cancelled at ${second} s leaves no copy until the next daily run`, async () => {
    const jobs = { node2: { schedule: "daily" }, node3: { schedule: "daily" } };
    const of = await play({ 12: move(), [second]: op("volume.revert") }, 50, { jobs });
    assert.deepEqual(starts(of), ["node1"]);
  });

test("a host that returns destroys its half-copied disks, although the move was completed elsewhere", async () => {
  const steps = { 8: [at("seed", power("$source", false)), move()], 45: op("job.delete", { target: "node3" }) };
  const of = await play({ ...steps, 65: power("node1", true) }, 100);
  assert.deepEqual(moved(of), ["node3 fast", "node3 fast"]);
});

test("a job that takes over a kept copy during the last runs gets the new disks before the switch", async () => {
  const [target, daily] = ["node2", { schedule: "daily" }];
  const late = at("last", op("job.add", { target, ...daily }));
  const steps = { 10: op("job.delete", { target, keep: true }), 15: [late, move()] };
  assert.equal(moved(await play(steps, 80, { jobs: { node2: daily, node3: daily } })).length, 2);
});

const deleteJob = op("job.delete", { target: "node3" });
const link = (fields) => ({ op: "transfer.link", node: "node3", ...fields });
const slowSeed = [link({ seconds: 10, only_full: true }), at("seed", deleteJob), move()];
const DELETIONS = [
  ["while the new disks are sent", "fast", { 12: slowSeed }],
  ["during a move that is reverted", "tank", { 12: slowSeed, 29: move("tank") }],
  ["while its target misses the move", "fast", { 10: [link({ up: false }), deleteJob], 12: move(), 30: link() }],
];
for (const [when, storage, steps] of DELETIONS)
  test(`a job that is deleted ${when} leaves no copy`, async () => {
    const of = await play(steps, 70);
    assert.deepEqual(of("final").find(({ subject }) => subject === service).pools, [`node1 ${storage}`]);
  });

const SHORT = [
  ...["copy", "last", "switched", "recorded"].map((step) => ["the source loses power", step]),
  ...["switch", "switched"].map((step) => ["the source's agent dies", step]),
  ["the source's agent restarts without the API server", "switched"],
  ["the target loses power", "last"],
  ["the guest fails", "switched"],
  ["the guest is stopped", "seed"],
  ["the guest is migrated live", "copy"],
  ["the edit is reverted", "seed"],
];
// These lose the edit, or need a person.
const LEFT_OUT = ["the store is restored", "the Guest is applied again"];
const stepsOf = (row) => (LEFT_OUT.includes(row) ? [] : share(MOVE_STEPS, { row, always: ["switched"] }));
const MATRIX = Object.keys(FAULTS).flatMap((name) => stepsOf(name).map((step) => [name, step]));

for (const [name, step] of LONG ? MATRIX : SHORT) test(`${name} at ${step}`, () => survives(name, step));

for (const step of LONG ? MOVE_STEPS : [])
  test(`with a snapshot, the source loses power at ${step}`, () =>
    survives("the source loses power", step, op("snapshot.take")));

if (LONG)
  test("a move that waits for a job whose target was full ends after the repair", async () => {
    const steps = { 10: { op: "pool.fill", node: "node3" }, 12: op("job.run", { target: "node3" }), 16: move() };
    assert.deepEqual(moved(await play({ ...steps, 25: { op: "repair" } }, 60)), ["node1 fast", "node1 fast"]);
  });

if (LONG)
  test("a move waits for a start if an etcd restore returns a stopped guest to a copy", async () => {
    const steps = {
      12: op("service.want", { state: "stopped" }),
      25: { op: "store.backup" },
      26: move(),
      36: op("service.move", { target: "node3", mode: "restart" }),
      60: { op: "store.restore" },
    };
    assert.deepEqual(starts(await play(steps, 110, { run_strategy: "Always" })), ["node1"]);
  });

if (LONG)
  test("the first copies of a move that an etcd restore erased are removed", async () => {
    const [lost, restore] = [at("last", power("node1", false)), { op: "store.restore" }];
    const steps = {
      1: op("service.want", { state: "started" }),
      10: { op: "store.backup" },
      12: [lost, move()],
      25: restore,
      55: { op: "repair" },
    };
    const of = await play(steps, 110, { run_strategy: "Manual" });
    assert.deepEqual(of("final").find(({ subject }) => subject === service).pools, ["node1 tank", "node3 tank"]);
  });
