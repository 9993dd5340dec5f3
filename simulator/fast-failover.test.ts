/**
 * The fast failover profile in virtual time: how soon it recovers a guest, and which outages of a link it tolerates.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { FAST_FAILOVER } from "../crds/index.ts";
import { LONG } from "../lib/testing/long.ts";
import { type Op, parseScenario } from "./scenario.ts";
import { simulate } from "./world.ts";

interface Setup {
  readonly nodes: readonly string[];
  readonly qdevice?: true;
  readonly lateWatchdogs?: true;
  readonly watchdogSeconds?: number;
  readonly ops?: readonly Op[];
  /** Further operations after the last outage has begun, each with its time. */
  readonly later?: readonly (readonly [number, Op])[];
}

const THREE: Setup = { nodes: ["n1", "n2", "n3"] };
const WITH_DEVICE: Setup = { ...THREE, ops: [{ op: "fence.device", node: "n2", works: true }] };
const TWO: Setup = { nodes: ["n1", "n2"], qdevice: true };
/** Seconds. The cluster has settled by then. */
const BEGIN = 22;

/**
 * @param outages of all links of n2, which has a guest: when each begins and ends.
 * @returns the events from the first one on
 */
async function play(
  { nodes, qdevice, lateWatchdogs, watchdogSeconds, ops = [], later = [] }: Setup,
  outages: readonly number[][],
  seconds: number,
) {
  const times = outages.flat();
  const events = await simulate(
    parseScenario({
      cluster: {
        token_milliseconds: FAST_FAILOVER.tokenMilliseconds,
        watchdog_seconds: watchdogSeconds ?? FAST_FAILOVER.ha.watchdogTimeoutSeconds,
        late_watchdogs: lateWatchdogs,
        qdevice,
      },
      setup: {
        nodes: Object.fromEntries(nodes.map((name) => [name, { power: true, network: true }])),
        services: { db: { node: "n1" }, web: { node: "n2" } },
      },
      steps: [
        ops,
        ...times.map((_, i) => [{ op: "node.network", node: "n2", up: i % 2 === 1 }]),
        ...later.map(([, op]) => [op]),
      ],
      step_times: [BEGIN / 2, ...times, ...later.map(([at]) => at)],
      end_time: Math.max(...times) + seconds,
    }),
  );
  assert.deepEqual(
    events.filter((event) => event.class === "violation"),
    [],
  );
  return events.filter(({ t }) => t >= BEGIN);
}

describe("with the fast failover profile, the start elsewhere is ordered", () => {
  // Each cut meets another phase of the Lease's renewals.
  const cuts = (LONG ? [0.1, 0.5, 0.9, 1.3, 1.7] : [0.1]).map((offset) => BEGIN + offset);
  for (const [what, setup, limit] of [
    ["three hosts", THREE, 11.4],
    ["three hosts with a fence device", WITH_DEVICE, 8.6],
    ["two hosts with a QDevice", TWO, 20.5],
  ] as const)
    it(`within ${limit} s of a cut, on ${what}`, async (t) => {
      const delays: number[] = [];
      for (const cut of cuts) {
        const events = await play(setup, [[cut]], limit + 1);
        delays.push((events.find(({ kind }) => kind === "start.begin")?.t ?? Number.POSITIVE_INFINITY) - cut);
      }
      t.diagnostic(delays.map((delay) => `${delay.toFixed(1)} s`).join(", "));
      assert.ok(Math.max(...delays) <= limit, delays.join());
    });
});

describe("with the fast failover profile and watchdogs that take twice their timeout", () => {
  const LATE: Setup = { ...THREE, lateWatchdogs: true };
  const kill = { op: "keeper.kill", node: "n2", restart: false };
  for (const [what, later, earliest, latest] of [
    ["the keeper resets its host at the timeout", [], 5, 10.2],
    ["the others wait for the device if the keeper dies after its last pet", [[BEGIN + 4.6, kill]], 11.4, 15],
  ] as const)
    it(what, async () => {
      const events = await play({ ...LATE, later }, [[BEGIN]], 18);
      const [reset, start] = events.filter(({ kind }) => /^(node\.self-fenced|start\.begin)/.test(kind));
      assert.deepEqual([reset?.kind, start?.kind], ["node.self-fenced", "start.begin"]);
      assert.ok(reset.t - BEGIN >= earliest && reset.t - BEGIN <= latest, `reset after ${reset.t - BEGIN} s`);
    });

  it("the others also wait if the ClusterNode is recreated, and has lost the device's identity", async () => {
    const remake = { op: "node.remake", node: "n2", id: 2, seconds: 0.1 };
    const later = [
      [BEGIN + 0.5, remake],
      [BEGIN + 4.6, kill],
    ];
    const events = await play({ ...LATE, watchdogSeconds: 20, later }, [[BEGIN]], 60);
    const kinds = events.map(({ kind }) => kind).filter((kind) => /^(node\.self-fenced|start\.begin)/.test(kind));
    assert.deepEqual(kinds, ["node.self-fenced", "start.begin"]);
  });
});

describe("a lost host that takes the leader with it, and the API server for 4 s, restarts no proof", () => {
  for (const [what, setup, limit] of [
    // The election decides here: the outage, a read's timeout with its pause, and the leader's whole Lease.
    ["three hosts", THREE, 4 + 3 + 10],
    ["two hosts with a QDevice", TWO, 20.5],
  ] as const)
    it(`on ${what}`, async (t) => {
      const api = { op: "api.reach", nodes: setup.nodes.filter((name) => name !== "n2"), controllers: true };
      const later = [
        [BEGIN + 0.01, { op: "leader.crash", seconds: 60 }],
        [BEGIN + 0.02, { ...api, up: false }],
        [BEGIN + 4, { ...api, up: true }],
      ] as const;
      const events = await play({ ...setup, later }, [[BEGIN]], limit);
      const acts = events.filter(({ kind }) => /^(node\.self-fenced|(start|stop)\.begin)/.test(kind));
      assert.deepEqual(
        acts.map(({ kind }) => kind),
        ["node.self-fenced", "start.begin"],
      );
      t.diagnostic(`${(acts[1].t - BEGIN).toFixed(1)} s`);
    });
});

describe("with the fast failover profile, a flapping link resets no host and stops no guest", () => {
  const DISTURBS = /^(node\.self-fenced|fence\.acknowledged|(start|stop)\.)/;
  for (const [what, setup, longest] of [
    ["three hosts", THREE, 5],
    ["three hosts with a fence device", WITH_DEVICE, 3],
    ["two hosts with a QDevice", TWO, 5],
  ] as const)
    for (const down of LONG ? [0.5, 1, 2, longest] : [longest])
      for (const up of LONG ? [2.1, 3.2, 4.3] : [4.3])
        it(`on ${what}: down for ${down} s, up for ${up} s`, async () => {
          const starts = Array.from({ length: LONG ? 10 : 4 }, (_, i) => BEGIN + i * (down + up));
          const outages = starts.map((at) => [at, at + down]);
          const events = await play(setup, outages, 10);
          assert.deepEqual(
            events.filter(({ kind }) => DISTURBS.test(kind)),
            [],
          );
        });
});
