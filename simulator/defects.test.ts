/**
 * Each known defect has a short history that fails with the defect and passes without it. So each defect has an effect,
 * and the invariants notice it. The search finds such histories by itself, if the schemas admit them.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { DEFECTS } from "./defects.ts";
import { DATA_DEFECTS } from "./disks/data-defects.ts";
import { LIVE_DEFECTS } from "./live/defects.ts";
import { STATUS_DEFECTS } from "./protection/defects.ts";
import { type Op, parseScenario } from "./scenario.ts";
import { SITE_DEFECTS } from "./sites/defects.ts";
import { SYNC_DEFECTS } from "./sync/defects.ts";
import { simulate } from "./world.ts";

interface Shown {
  readonly steps: readonly (readonly [at: number, ...ops: readonly Op[]])[];
  readonly by: string;
  /** Seconds. */
  readonly until: number;
  readonly more?: {
    readonly services?: object;
    readonly groups?: object;
    readonly nodes?: object;
    readonly settled?: number;
  };
}

const cut = (node: string): Op => ({ op: "node.network", node, up: false });
const move = (service: string, target: string): Op => ({ op: "service.move", service, target, mode: "restart" });
const failing = { start_failures: 8, move_failures: 0, cannot_stop: false };
const away = { power: false, network: false, joined: false };

const HISTORIES: Readonly<Record<string, Shown>> = {
  "fence-delay-too-short": { steps: [[30, cut("node1")]], by: "guest.runs-twice", until: 60 },
  "fence-lost-agent": { steps: [[30, { op: "agent.kill", node: "node1" }]], by: "fence.without-cause", until: 80 },
  "fence-on-api-outage": { steps: [[30, { op: "api.reach", up: false }]], by: "fence.without-cause", until: 60 },
  "stale-quorum-proof": { steps: [[30, cut("node1")]], by: "guest.runs-twice", until: 70 },
  "keeper-closes-on-exit": {
    steps: [[30, { op: "keeper.kill", node: "node1", restart: false }, cut("node1")]],
    by: "guest.runs-twice",
    until: 70,
  },
  "starts-unarmed": { steps: [[30, cut("node1")]], by: "guest.runs-twice", until: 70 },
  "lease-kept": {
    steps: [
      [30, { op: "node.power", node: "node1", on: false }],
      [70, { op: "node.power", node: "node1", on: true }],
    ],
    by: "guest.not-running",
    until: 141,
    more: {
      services: { "vm:101": { node: "node1", want: "started", group: "g1" } },
      groups: { g1: { nodes: { node1: 1 }, restricted: true } },
      settled: 140,
    },
  },
  "restart-counter-ignored": {
    steps: [],
    by: "start.too-often",
    until: 40,
    more: { services: { "vm:101": { node: "node1", max_restart: 1, max_relocate: 0, failure_model: failing } } },
  },
  "relocation-counter-ignored": {
    steps: [],
    by: "start.too-often",
    until: 60,
    more: { services: { "vm:101": { node: "node1", max_restart: 0, max_relocate: 1, failure_model: failing } } },
  },
  "result-lost": {
    steps: [
      [30, move("vm:101", "node2")],
      [30.5, { op: "api.ails", nodes: ["node1"], controllers: false, failing: 1 }],
      [38, { op: "api.ails", nodes: ["node1"], controllers: false }],
    ],
    by: "guest.not-running",
    until: 101,
    more: { settled: 100 },
  },
  "proof-begins-anew": { steps: [[30, cut("node1")]], by: "late-fence", until: 90 },
  "declared-votes-count": {
    steps: [[30, cut("node1")]],
    by: "late-fence",
    until: 90,
    more: { nodes: { other1: away, other2: away } },
  },
  // The third move is given the uid under which the guest was started before.
  "uids-come-again": {
    steps: [
      [15, { op: "objects.reapply", kind: "Cluster", seconds: 1 }],
      [25, { op: "cluster.adopt" }],
      [35, move("vm:101", "node2")],
      [41, move("vm:103", "node1")],
      [47, move("vm:102", "node3")],
    ],
    by: "guest.runs-twice",
    until: 55,
  },
  // Its host is back, and joins the others right after its guests were given away.
  "starts-by-cache": {
    steps: [
      [30, { op: "node.power", node: "node1", on: false }],
      [40, { op: "node.power", node: "node1", on: true }, { op: "node.ring", node: "node1", up: false }],
      [45, { op: "api.ails", nodes: ["node1"], controllers: false, watch_lag_ms: 10_000 }],
      [59, { op: "node.ring", node: "node1", up: true }],
    ],
    by: "guest.runs-twice",
    until: 65,
  },
  "override-forgotten": {
    steps: [
      [15, { op: "quorum.override", expected_votes: 1 }],
      [20, cut("node1")],
      [25, { op: "quorum.override" }],
    ],
    by: "guest.runs-twice",
    until: 60,
  },
  "watchdog-by-settings": {
    steps: [
      [20, { op: "timings.set", token_milliseconds: 500, watchdog_seconds: 60 }],
      [25, cut("node1")],
    ],
    by: "guest.runs-twice",
    until: 60,
  },
  // A guest keeps running through a disarm. Then its host cannot rearm, a move fails, and the host is cut off.
  "any-answer-guards": {
    steps: [
      [8, { op: "disarm", mode: "ignore" }],
      [20, { op: "watchdog.gone", node: "node1" }],
      [21, { op: "arm" }],
      [28, { op: "network.pair", nodes: ["node1", "node2"], up: false }],
      [29, move("vm:101", "node2")],
      [35, cut("node1")],
    ],
    by: "guest.runs-twice",
    until: 65,
  },
  "gone-is-taken": {
    steps: [[20, { op: "namespace.delete", first: "Lease" }]],
    by: "fence.without-cause",
    until: 35,
  },
  "ledger-forgotten": {
    steps: [
      [20, { op: "store.backup" }],
      [21, move("vm:101", "node2")],
      [35, { op: "api.reach", up: false, alone: true }, { op: "leader.crash", seconds: 20, standby: false }],
      [36, { op: "node.power", node: "node1", on: false }],
      [50, { op: "store.restore" }],
      [55, { op: "node.power", node: "node1", on: true }, { op: "api.reach", up: true, alone: true, nodes: ["node1"] }],
    ],
    by: "guest.runs-twice",
    until: 105,
  },
  "store-return-unseen": {
    steps: [
      [30, { op: "store.backup" }],
      [31, move("vm:101", "node2")],
      // The planted defect shows only at some moments of the rounds of agents and controllers.
      [42, { op: "store.restore" }],
    ],
    by: "guest.runs-twice",
    until: 80,
  },
  "ids-are-names": {
    steps: [
      [30, { op: "agent.kill", node: "node1" }],
      [31, { op: "node.remake", node: "node1", id: 77, seconds: 1 }],
    ],
    by: "fence.without-cause",
    until: 80,
  },
  "each-installation-leads": { steps: [[30, { op: "release.second" }]], by: "decision.livelock", until: 60 },
  "fenced-boot-forgets": {
    steps: [
      [30, { op: "watchdog.break", node: "node1" }, cut("node1")],
      [70, { op: "agent.restart", node: "node1" }],
      [71, { op: "node.network", node: "node1", up: true }],
    ],
    by: "lease.held-again",
    until: 110,
  },
};

for (const [name, { summary, needs }] of Object.entries(DEFECTS)) {
  // Their histories are in the tests of their folders.
  if (needs !== undefined) continue;
  if ([DATA_DEFECTS, LIVE_DEFECTS, SYNC_DEFECTS, STATUS_DEFECTS, SITE_DEFECTS].some((defects) => name in defects))
    continue;
  test(`${summary}: seen when it is planted, and only then`, async () => {
    const shown = HISTORIES[name];
    assert.ok(shown, `no history shows ${name}`);
    const kinds = async (defect: string) => {
      const events = await simulate(parseScenario(scenarioOf(shown, defect)));
      return events.filter((event) => event.class === "violation").map(({ kind }) => kind);
    };
    assert.ok((await kinds(name)).includes(shown.by), `${name} is not seen by ${shown.by}`);
    // This checks the history. The shipped parts have scenarios.test.ts.
    assert.ok(!(await kinds("none")).includes(shown.by), "seen without the defect too");
  });
}

function scenarioOf({ steps, until, more = {} }: Shown, defect: string): Record<string, unknown> {
  const on = { power: true, network: true };
  const services = Object.fromEntries([1, 2, 3].map((i) => [`vm:10${i}`, { node: `node${i}`, want: "started" }]));
  return {
    name: defect,
    defect,
    setup: {
      nodes: { node1: on, node2: on, node3: on, ...more.nodes },
      services: more.services ?? services,
      groups: more.groups ?? {},
    },
    steps: steps.map(([, ...ops]) => ops),
    step_times: steps.map(([at]) => at),
    end_time: until,
    ...(more.settled === undefined ? {} : { settled_at: more.settled }),
  };
}
