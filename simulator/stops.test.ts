/** Slow and forced stops, with the shipped controllers and agents. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { findCondition, GUESTS } from "../crds/index.ts";
import { EVENTS } from "../lib/kube/index.ts";
import { makeWorld } from "./make-world.ts";
import { type Op, parseScenario } from "./scenario.ts";
import type { World } from "./world.ts";

const service = "vm101";
const want = (state: string, name = service) => ({ op: "service.want", service: name, state });
const force = (action: string) => ({ op: "guest.request", service, action, force: true });
const timeout = (stopTimeoutSeconds: number, name = service) => ({
  op: "guest.set",
  service: name,
  stopTimeoutSeconds,
});
const RELOCATE = { op: "service.move", service, target: "n2", mode: "restart" };

/** Plays operations, by second, on guests that need 90 s to shut down. @returns a query for the times of events */
async function play(ops: Record<number, Op[]>, end_time: number, names = [service], others = {}, on_shutdown?: string) {
  const host = { power: true, network: true };
  const slow = { node: "n1", volumes: 1, jobs: { n2: {} }, failure_model: { stops_after: 90 } };
  const setup = {
    ...(on_shutdown && { policy: { on_shutdown } }),
    nodes: { n1: host, n2: host, n3: host },
    services: { ...Object.fromEntries(names.map((name) => [name, slow])), ...others },
  };
  const all = { 1: names.map((name) => timeout(600, name)), ...ops };
  const world = (await makeWorld(
    parseScenario({
      setup,
      cluster: { transfer_network: true },
      steps: Object.values(all),
      step_times: Object.keys(all).map(Number),
      end_time,
    }),
  )) as World;
  const events = await world.run();
  assert.deepEqual(
    events.filter((event) => event.class === "violation"),
    [],
  );
  const times = (kind: string, name = service) =>
    events.filter((event) => event.kind === kind && event.subject === name && event.t >= 20).map(({ t }) => t);
  const warnings = world.api.all(EVENTS).filter(({ type }) => type === "Warning");
  const kills = warnings.filter(({ reason }) => reason === "Killed").map(({ note }) => note);
  const guest = world.api.all(GUESTS).find(({ metadata }) => metadata.name === service);
  return Object.assign(times, { kills, ready: findCondition(guest, "Ready") });
}

describe("a guest that needs 90 s to shut down", () => {
  for (const [what, op, end] of [
    ["a stop", want("stopped"), "stop.ok"],
    ["a relocation", RELOCATE, "move.ok"],
    ["a reboot of its host", { op: "node.reboot", node: "n1" }, "stop.ok"],
  ] as const) {
    it(`gets them in ${what}`, async () => {
      const [at] = (await play({ 20: [op] }, 120))(end);
      assert.ok(at >= 110, `${at}`);
    });

    it(`can be forced off during ${what}`, async () => {
      assert.equal((await play({ 20: [op], 25: [want("stopped"), force("Stop")] }, 32))(end).length, 1);
    });
  }

  it("gets only the time that its HAResource sets", async () => {
    assert.equal((await play({ 20: [{ op: "service.stop", service, timeout: 5 }] }, 30))("stop.ok").length, 1);
  });

  it("restarts by force while four others shut down, and its next stop is graceful", async () => {
    const others = ["vm102", "vm103", "vm104", "vm105"];
    const ops = { 20: others.map((name) => want("stopped", name)), 22: [force("Restart")], 30: [want("stopped")] };
    const times = await play(ops, 38, [service, ...others]);
    assert.deepEqual(
      ["stop.begin", "stop.ok", "start.ok"].map((kind) => times(kind).length),
      [2, 1, 1],
    );
  });

  it("is not killed by a forced stop that was withdrawn before it began", async () => {
    const times = await play({ 20: [force("Stop")], 26: [want("stopped")] }, 34);
    assert.deepEqual([times("stop.begin").length, times("stop.ok")], [1, []]);
  });

  it("does not delay the failover of an isolated host's other guests", async () => {
    const ops = { 20: [want("stopped", "vm102")], 22: [{ op: "node.ring", node: "n1", up: false }] };
    assert.equal((await play(ops, 55, [service, "vm102"]))("start.ok").length, 1);
  });
});

describe("a guest without a stop timeout", () => {
  const needs = (stops_after: number) => ({ node: "n1", volumes: 1, jobs: { n2: {} }, failure_model: { stops_after } });
  const playWith = (seconds: number, ops: Record<number, Op[]>, end: number) =>
    play(ops, end, [], { [service]: needs(seconds), vm102: needs(0) });

  it("is not killed by a relocation, which lets other guests pass", async () => {
    const times = await playWith(90, { 20: [RELOCATE], 25: [{ ...RELOCATE, service: "vm102" }] }, 120);
    assert.deepEqual([times("move.ok").map((t) => t >= 110), times.kills], [[true], []]);
    assert.deepEqual(
      times("move.ok", "vm102").map((t) => t < 100),
      [true],
    );
  });

  it("is reported with the remedy while its stop lasts", async () => {
    const { ready, kills } = await playWith(900, { 20: [want("stopped")] }, 90);
    assert.deepEqual([ready?.reason, kills], ["ShutdownSlow", []]);
    assert.match(ready?.message ?? "", /is stopping on n1.* stop vm101 --force/);
  });

  for (const [what, op, end, cause] of [
    ["a forced stop", force("Stop"), 32, /its stop was forced/],
    ["a timeout that is set meanwhile", timeout(3), 35, /did not shut down within/],
    ["its host's shutdown", { op: "node.shutdown", node: "n1" }, 95, /did not shut down within 6\d s/],
  ] as const)
    it(`is killed by ${what}, with a warning`, async () => {
      const times = await playWith(900, { 20: [want("stopped")], 25: [op] }, end);
      assert.equal(times("stop.ok").length, 1);
      assert.match(times.kills.join(), cause);
    });
});

it("a hanging start does not delay the failover of an isolated host's other guests", async () => {
  const vm102 = { node: "n1", max_restart: 0, max_relocate: 0, failure_model: { start_hangs: true } };
  const ops = { 20: [{ op: "node.ring", node: "n1", up: false }] };
  assert.equal((await play(ops, 50, [service], { vm102 }))("start.ok").length, 1);
});

it("a guest that has never run can be moved, and gets its disks at the target", async () => {
  const created = { [service]: { node: "n1", want: "stopped", volumes: 1, jobs: { n2: {} } } };
  const times = await play({ 20: [RELOCATE], 25: [want("started")] }, 35, [], created);
  assert.deepEqual([times("move.ok").length, times("move.fail"), times("start.ok").length], [1, [], 1]);
});

for (const [what, more] of [
  ["an HA guest", {}],
  ["a guest without HA", { run_strategy: "Always" }],
] as const) {
  it(`the slow move of ${what} does not delay the failover from a host that shuts down`, async () => {
    const guest = { node: "n1", volumes: 1, jobs: { n2: {} } };
    const ops = {
      19: [{ op: "transfer.link", node: "n3", seconds: 300 }],
      20: [{ ...RELOCATE, service: "vm102", target: "n3" }],
      22: [{ op: "node.shutdown", node: "n1" }],
    };
    assert.equal((await play(ops, 45, [], { [service]: guest, vm102: { ...guest, ...more } }))("start.ok").length, 1);
  });
}

it("the slow move of a guest without HA does not delay a reboot for which HA is paused", async () => {
  const guest = { node: "n1", volumes: 1, jobs: { n2: {} } };
  const ops = {
    19: [{ op: "transfer.link", node: "n3", seconds: 300 }],
    20: [{ ...RELOCATE, target: "n3" }],
    22: [{ op: "node.reboot", node: "n1" }],
  };
  for (const others of [{ vm102: guest }, {}]) {
    const times = await play(ops, 50, [], { [service]: { ...guest, run_strategy: "Always" }, ...others });
    assert.deepEqual([times("move.fail").length, times("stop.ok").length, times("start.ok").length], [1, 1, 1]);
  }
});

for (const policy of ["failover", "freeze", "migrate"]) {
  it(`disabled guests that cannot stop do not hold up their host's shutdown under the policy ${policy}`, async () => {
    const guest = (stops_after: number) => ({ node: "n1", failure_model: { cannot_stop: true, stops_after } });
    const both = (state: string) => [want(state), want(state, "vm102")];
    const ops = { 5: both("stopped"), 20: both("disabled"), 30: [{ op: "node.shutdown", node: "n1" }] };
    const times = await play(ops, 90, [], { [service]: guest(5), vm102: guest(7) }, policy);
    assert.ok(times("stop.begin").length > 0 && times("stop.begin").every((t) => t < 45), `${times("stop.begin")}`);
  });
}

it("a host's shutdown does not cut short the stop of a guest that is being moved", async () => {
  const times = await play({ 20: [RELOCATE], 25: [{ op: "node.shutdown", node: "n1" }] }, 135);
  assert.deepEqual(
    times("start.ok").map((t) => t >= 110),
    [true],
  );
});

for (const state of ["started", "stopped"]) {
  it(`a moved guest is ${state} although the controllers' watches lag behind its binding`, async () => {
    const ails = { op: "api.ails", nodes: [], controllers: true };
    const ops = {
      20: [RELOCATE],
      21: [{ ...ails, watch_lag_ms: 40_000 }, want(state)],
      24: [{ op: "agent.kill", node: "n2" }],
      25: [{ op: "watches.break", forgets: true }],
      60: [ails, { op: "agent.ensure", node: "n2" }, { op: "watches.break", forgets: true }],
    };
    const times = await play(ops, 70, [], { [service]: { node: "n1" } });
    assert.deepEqual([times("service.bound-elsewhere"), times("start.ok").length], [[], state === "started" ? 1 : 0]);
  });
}
