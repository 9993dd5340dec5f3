/**
 * Histories in which data were once lost. The rules on data hold in each, and the defect that is planted again breaks
 * them.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { LONG } from "../../lib/testing/long.ts";
import { parseScenario } from "../scenario.ts";
import { untilViolation } from "../testing/runs.ts";
import { simulate } from "../world.ts";
import { DATA_DEFECTS } from "./data-defects.ts";

const service = "vm:101";
const power = (node, on) => ({ op: "node.power", node, on });
const want = (state) => ({ op: "service.want", service, state });
const move = (target) => ({ op: "service.move", service, target, mode: "restart" });
const run = (target) => ({ op: "job.run", service, target });
const link = (node, how) => ({ op: "transfer.link", node, ...how });
const ring = (node, up) => ({ op: "node.ring", node, up });
const maintenance = (node, enable) => ({ op: "maintenance", node, enable });
const restart = { op: "leader.crash", seconds: 1, standby: false };
const daily = { schedule: "daily" };
const both = { node2: daily, node3: daily };
const disposable = { prefers_availability: true };
const consent = { op: "service.consent", service };
const preferred = { groups: { g: { nodes: { node1: 3, node2: 2, node3: 1 } } }, group: "g" };

/**
 * `ends`: where the guest runs in the end. `lost`: the most records that any start may lack. `defect`: what breaks the
 * rules in it.
 */
const HISTORIES = {
  "a stopped guest starts from its own node, which was off in between": {
    guest: disposable,
    steps: {
      30: link("node2", { up: false }),
      50: want("stopped"),
      60: power("node1", false),
      100: power("node1", true),
      105: link("node2", {}),
      135: want("started"),
    },
    ends: "node1",
    lost: 0,
    defect: "starts-any-data",
  },
  "a move of a stopped guest from a node without its newest data loses nothing": {
    long: true,
    guest: disposable,
    jobs: both,
    steps: {
      25: run("node2"),
      30: link("node1", { up: false }),
      50: want("stopped"),
      60: power("node1", false),
      100: power("node1", true),
      105: link("node1", {}),
      135: move("node3"),
      160: want("started"),
    },
    ends: "node3",
    lost: 0,
    defect: "starts-any-data",
    by: /^data\.move-loses/,
  },
  "a stopped guest is moved twice": {
    long: true,
    jobs: {},
    steps: { 30: want("stopped"), 40: move("node2"), 55: move("node3"), 70: want("started") },
    ends: "node3",
    lost: 0,
  },
  "the newest copy goes before a preferred node, which gets the guest afterwards": {
    jobs: both,
    ...preferred,
    steps: { 70: run("node3"), 75: power("node1", false) },
    ends: "node2",
    lost: 6,
    defect: "copies-are-equal",
  },
  "the newest copy is forwarded from a node that a strict rule excludes": {
    jobs: both,
    groups: { g: { nodes: { node1: 2, node2: 1 }, restricted: true } },
    group: "g",
    steps: { 50: run("node3"), 55: power("node1", false) },
    ends: "node2",
    lost: 6,
  },
  "the newest copy is forwarded from a node in maintenance, and the jobs resume": {
    long: true,
    jobs: both,
    steps: {
      45: maintenance("node3", true),
      50: run("node3"),
      55: power("node1", false),
      110: maintenance("node3", false),
      115: power("node1", true),
      150: run("node3"),
      155: power("node2", false),
    },
    ends: "node3",
    lost: 6,
  },
  "the newest copy is forwarded from a node on which the guest fails to start": {
    long: true,
    jobs: both,
    guest: { failure_model: { start_failures: 1000, move_failures: 0, cannot_stop: false, only_on_node: "node3" } },
    steps: { 50: run("node3"), 55: power("node1", false) },
    ends: "node2",
    lost: 6,
    settles: 60,
  },
  "the disk that a move left on a node in maintenance is forwarded": {
    long: true,
    jobs: { node3: daily },
    steps: {
      30: link("node3", { up: false }),
      50: move("node2"),
      62: maintenance("node1", true),
      70: power("node2", false),
      71: link("node3", {}),
    },
    ends: "node3",
    lost: 21,
  },
  "the disk that a move leaves behind is used for a disposable guest when the target dies": {
    guest: disposable,
    jobs: {},
    steps: { 50: move("node2"), 70: power("node2", false) },
    ends: "node1",
    lost: 21,
    defect: "left-disk-unknown",
  },
  "a host fails again after the failback": {
    long: true,
    ...preferred,
    steps: { 30: power("node1", false), 70: power("node1", true), 115: power("node1", false) },
    ends: "node2",
    lost: 45,
  },
  "an isolated host sends its last difference past a run that hangs": {
    jobs: both,
    policy: { isolation: "GiveUp" },
    steps: { 40: link("node3", { seconds: 100 }), 45: run("node3"), 60: ring("node1", false) },
    ends: "node2",
    lost: 0,
    settles: 85,
    long: true,
  },
  "the node that got the last difference goes before one whose job ran later": {
    long: true,
    guest: disposable,
    jobs: both,
    steps: { 30: run("node2"), 35: link("node2", { up: false }), 45: ring("node1", false) },
    ends: "node3",
    lost: 0,
    defect: "last-difference-unknown",
  },
  "after two failures in a row, the status names the true age": {
    long: true,
    jobs: both,
    steps: {
      55: run("node3"),
      57: maintenance("node3", true),
      62: power("node1", false),
      110: maintenance("node3", false),
      120: power("node2", false),
      125: power("node1", true),
    },
    lost: 60,
    defect: "copy-seems-newer",
  },
  "a guest continues from its copy with consent when the pool of its living host is lost": {
    steps: { 40: run("node2"), 45: { op: "pool.lose", node: "node1" }, 130: consent },
    ends: "node2",
    lost: 6,
  },
  "the copy stays when its job is deleted after the pool came back empty": {
    guest: { max_data_age: 5 },
    steps: {
      45: { op: "pool.mend", node: "node1", empty: true },
      60: { op: "job.delete", service, target: "node2" },
      80: consent,
    },
    ends: "node2",
    lost: 45,
    defect: "removes-unchecked",
  },
  "a copy is sent again when its pool is replaced": {
    steps: { 30: { op: "pool.mend", node: "node2", empty: true }, 170: power("node1", false) },
    ends: "node2",
    lost: 100,
  },
  "a copy is sent again when its pool was missing for minutes, and returns empty": {
    long: true,
    steps: {
      30: { op: "pool.lose", node: "node2" },
      150: { op: "pool.mend", node: "node2", empty: true },
      260: power("node1", false),
    },
    ends: "node2",
    lost: 110,
  },
  "a lost copy is sent again before a long interval ends": {
    long: true,
    jobs: { node2: { interval: 3000 } },
    steps: { 30: { op: "pool.mend", node: "node2", empty: true }, 170: power("node1", false) },
    ends: "node2",
    lost: 100,
  },
  "a disposable guest leaves a full pool": {
    long: true,
    guest: disposable,
    steps: { 40: run("node2"), 45: { op: "pool.fill", node: "node1" } },
    ends: "node2",
    lost: 6,
    settles: 120,
  },
  "a guest waits for a host that was switched off during an outage of the API server": {
    long: true,
    steps: {
      20: { op: "api.reach", up: false, alone: true },
      70: { op: "node.shutdown", node: "node1" },
      120: { op: "api.reach", up: true },
      180: power("node1", true),
    },
    ends: "node1",
    lost: 0,
  },
  "a guest waits for the agent of a host that has rebooted": {
    long: true,
    steps: {
      30: power("node1", false),
      31: [power("node1", true), { op: "agent.kill", node: "node1" }],
      270: { op: "agent.ensure", node: "node1" },
    },
    ends: "node1",
    lost: 0,
  },
  "a consent that was not used does not apply to the next failure of the pool": {
    long: true,
    steps: {
      20: { op: "pool.fill", node: "node1" },
      100: { ...restart, seconds: 30 },
      102: consent,
      104: { op: "pool.mend", node: "node1" },
      160: { op: "pool.fill", node: "node1" },
      260: { op: "pool.mend", node: "node1" },
      290: want("stopped"),
      300: want("started"),
    },
    ends: "node1",
    lost: 0,
  },
  "a host that is switched off in order loses nothing": {
    long: true,
    steps: { 60: { op: "node.shutdown", node: "node1" } },
    ends: "node2",
    lost: 0,
    defect: "no-last-difference",
  },
  "a shutdown with two targets leaves no recovery point": {
    long: true,
    jobs: both,
    steps: { 30: { op: "node.shutdown", node: "node1" }, 45: power("node1", true), 70: run("node2") },
    lost: 0,
    branches: 0,
    settles: 10,
  },
  "moves and maintenance with two targets leave no recovery point": {
    long: true,
    jobs: both,
    steps: {
      30: move("node2"),
      50: want("stopped"),
      60: move("node3"),
      75: want("started"),
      90: maintenance("node3", true),
      120: maintenance("node3", false),
    },
    ends: "node3",
    lost: 0,
    branches: 0,
  },
  "a copy that has outlived its job is used with consent when the host dies": {
    long: true,
    steps: {
      30: run("node2"),
      35: { op: "job.delete", service, target: "node2", keep: true },
      50: power("node1", false),
      80: consent,
    },
    ends: "node2",
    lost: 21,
  },
  "the wait for the report of a lost pool is no age of the copies": {
    long: true,

    jobs: { node2: { interval: 5 } },
    guest: { ...disposable, max_data_age: 20 },
    steps: { 45: { op: "pool.lose", node: "node1" } },
    ends: "node2",
    lost: 6,
    settles: 110,
  },
  "the writes of a host that lives by its Lease count as lost": {
    jobs: { node2: { interval: 5 } },
    policy: { isolation: "RunOn" },
    steps: { 30: link("node2", { up: false }), 31: ring("node1", false), 90: power("node1", false) },
    ends: "node2",
    lost: 66,
    settles: 50,
  },
  "the writes of a host that lives by its Lease count towards maxDataAgeSeconds": {
    long: true,
    jobs: { node2: { interval: 5 } },
    policy: { isolation: "RunOn" },
    guest: { max_data_age: 30 },
    steps: {
      30: link("node2", { up: false }),
      31: ring("node1", false),
      90: power("node1", false),
      130: consent,
    },
    ends: "node2",
    lost: 66,
  },
  "the writes while no agent reaches the API server count towards maxDataAgeSeconds": {
    long: true,
    jobs: { node2: { interval: 5 } },
    guest: { max_data_age: 30 },
    steps: {
      30: link("node2", { up: false }),
      31: { op: "api.reach", up: false, controllers: false },
      120: power("node1", false),
      130: { op: "api.reach", up: true },
      190: consent,
    },
    ends: "node2",
    lost: 96,
  },
  "the writes while only a minority reaches the API server count towards maxDataAgeSeconds": {
    long: true,
    jobs: { node3: { interval: 5 } },
    guest: { max_data_age: 30 },
    steps: {
      30: link("node3", { up: false }),
      31: { op: "network.partition", cells: { node1: "a", node2: "a", node3: "b" }, without_api: ["node1", "node2"] },
      100: power("node1", false),
      120: { op: "network.partition", cells: { node1: "a", node2: "a", node3: "a" } },
      121: { op: "api.reach", nodes: ["node2"], up: true },
      170: consent,
    },
    ends: "node3",
    lost: 76,
  },
  "the time in which no partition can be quorate is no age of the copies": {
    long: true,
    jobs: { node2: { interval: 5 } },
    guest: { max_data_age: 20 },
    policy: { isolation: "RunOn" },
    steps: { 40: power("node1", false), 41: ring("node2", false), 100: ring("node2", true) },
    ends: "node2",
    lost: 6,
  },
  "controllers that never saw the host as a member show the loss": {
    jobs: { node2: { interval: 5 } },
    policy: { isolation: "RunOn" },
    steps: { 30: link("node2", { up: false }), 31: ring("node1", false), 50: restart, 90: power("node1", false) },
    ends: "node2",
    lost: 66,
    settles: 55,
  },
  "controllers that restart while a guest waits for consent show the loss": {
    long: true,
    jobs: { node2: { interval: 5 } },
    guest: { max_data_age: 30 },
    steps: {
      30: link("node2", { up: false }),
      80: power("node1", false),
      105: restart,
      150: consent,
    },
    ends: "node2",
    lost: 56,
  },
  "no timer destroys the writes that a failover left": {
    jobs: { node2: { interval: 10 } },
    steps: { 25: power("node1", false), 50: power("node1", true), 75: { op: "points.age" }, 80: { op: "points.age" } },
    settles: 5,
    ends: "node2",
    lost: 10,
    branches: 2,
    defect: "lost-writes-expire",
    by: /^data\.last-holder-removed/,
  },
  "an interval of 5 s loses seconds": {
    long: true,
    jobs: { node2: { interval: 5 } },
    guest: { max_data_age: 20 },
    steps: { 93: power("node1", false) },
    ends: "node2",
    lost: 6,
  },
  "the copy of an idle guest stays current": {
    long: true,

    jobs: { node2: { interval: 5 } },
    guest: { max_data_age: 20, writes_every: 1000 },
    steps: { 93: power("node1", false) },
    ends: "node2",
    lost: 0,
  },
};

function play({ steps, jobs = { node2: daily }, guest, group, groups = {}, policy = {}, settles = 35 }, defect?) {
  const times = Object.keys(steps).map(Number);
  const node = { power: true, network: true };
  return (defect === undefined ? simulate : untilViolation)(
    parseScenario({
      name: "history",
      cluster: { transfer_network: true },
      defect,
      setup: {
        nodes: { node1: node, node2: node, node3: node },
        services: { [service]: { node: "node1", want: "started", volumes: 2, jobs, group, ...guest } },
        groups,
        rules: [],
        policy,
      },
      steps: Object.values(steps).map((ops) => [ops].flat()),
      step_times: times,
      end_time: times.at(-1) + settles,
    }),
  );
}

const violations = (events) => events.filter((event) => event.class === "violation");

/** `make test` plants each defect once. */
const planted = new Set();

for (const [name, history] of Object.entries(HISTORIES)) {
  if (history.defect !== undefined && (LONG || !planted.has(history.defect)))
    test(`the planted defect ${history.defect} is found where ${name}`, async () => {
      const events = await play({ ...history, settles: 110 }, history.defect);
      assert.match(violations(events)[0]?.kind ?? "nothing", history.by ?? /^data\./);
    });
  planted.add(history.defect);
  if (history.long && !LONG) continue;
  test(name, async () => {
    const events = await play(history);
    assert.deepEqual(violations(events), []);
    const starts = events.filter(({ kind }) => kind === "data.start");
    assert.ok(starts.length > 1, "it was started again");
    for (const { record, newest, t } of starts)
      assert.ok(newest - record <= history.lost, `${record} of ${newest} at ${t}`);
    const { running_on, branches } = events.find((event) => event.class === "final" && event.subject === service);
    assert.equal(running_on, history.ends ?? starts.at(-1).node);
    if (history.branches !== undefined) assert.equal(branches, history.branches);
  });
}

test("each planted defect has a history", () => {
  const shown = new Set(Object.values(HISTORIES).flatMap(({ defect }) => defect ?? []));
  assert.deepEqual([...shown].sort(), Object.keys(DATA_DEFECTS).sort());
});
