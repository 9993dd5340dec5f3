/** A shutdown of the whole cluster and its return, with the shipped controllers and agents. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { LONG } from "../lib/testing/long.ts";
import { type Op, parseScenario } from "./scenario.ts";
import { simulate } from "./world.ts";

const NODES = ["n1", "n2", "n3"];
/** In start order. Each runs on the node with its number, and app102 has no HA. */
const GUESTS = ["db101", "app102", "web103"];
const on = (...nodes: string[]) => nodes.map((node) => ({ op: "node.power", node, on: true }));
const api = (up: boolean) => ({ op: "api.reach", up, alone: true, nodes: NODES, controllers: true });
const ALLOW = { op: "cluster.allow-shutdown" };
const SHUTDOWN = { op: "cluster.shutdown", seconds: 300 };
const BATTERY = { op: "node.battery-low", node: "n2", seconds: 80 };

async function play(ops: Record<number, Op[]>, end_time: number, web: object = {}) {
  const guest = (node: string, copy: string) => ({
    node,
    volumes: 1,
    jobs: { [copy]: {} },
    failure_model: { stops_after: 2 },
  });
  const services = {
    db101: guest("n1", "n2"),
    app102: { ...guest("n2", "n1"), run_strategy: "Manual" },
    web103: { ...guest("n3", "n1"), ...web },
  };
  const nodes = Object.fromEntries(NODES.map((node) => [node, { power: true, network: true }]));
  const ordered = GUESTS.map((service, startOrder) => ({
    op: "guest.set",
    service,
    startOrder,
    stopTimeoutSeconds: 600,
  }));
  const all = { 12: [...ordered, { op: "guest.request", service: "app102", action: "Start" }], ...ops };
  const script = { steps: Object.values(all), step_times: Object.keys(all).map(Number), end_time };
  const events = await simulate(parseScenario({ setup: { nodes, services }, ...script }));
  assert.deepEqual(
    events.filter((event) => event.class === "violation" || event.kind === "node.self-fenced"),
    [],
  );
  const since = (from: number, kinds: RegExp) => events.filter(({ t, kind }) => t >= from && kinds.test(kind));
  return {
    since,
    /** The order of starts or stops. A guest appears twice if its operation overlaps with another. */
    sequence: (from: number, verb: string) =>
      since(from, new RegExp(`^${verb}\\.(begin|ok)`))
        .map(({ subject }) => subject)
        .filter((name, i, all) => name !== all[i - 1]),
    offAt: events.filter(({ cause }) => cause === "power-off").map(({ t }) => t),
    places: GUESTS.map((name) => events.find((event) => event.class === "final" && event.subject === name)?.running_on),
  };
}

function assertReturned(played: Awaited<ReturnType<typeof play>>, from: number, places = NODES): void {
  assert.deepEqual(
    played.since(from, /fenc|recover/).filter((event) => event.class !== "exempt"),
    [],
  );
  assert.deepEqual(played.sequence(from, "start"), GUESTS);
  assert.deepEqual(played.places, places);
}

describe("a cluster shutdown", () => {
  it("stops guests in reverse order, starts them in order, and its annotation acts once", async () => {
    const played = await play({ 25: [SHUTDOWN], 55: on(...NODES) }, 90);
    assert.deepEqual(played.sequence(25, "stop"), GUESTS.toReversed());
    assert.equal(played.offAt.length, 3);
    assertReturned(played, 25);
  });

  it("begins on a host without the API server, and a host that boots late is not fenced", async () => {
    const played = await play(
      { 20: [ALLOW], 24: [api(false)], 25: [BATTERY], 110: [api(true), ...on("n2", "n3")], 170: on("n1") },
      205,
    );
    assert.deepEqual(
      played.since(25, /stop.begin/).map(({ subject }) => subject),
      GUESTS.toReversed(),
    );
    assert.equal(played.offAt.length, 3);
    assertReturned(played, 25);
  });

  it("cannot begin on a host unless the Cluster allows that", async () => {
    assert.deepEqual((await play({ 20: [BATTERY] }, 30)).since(20, /^(stop|shutdown)/), []);
  });

  if (!LONG) return;

  it("kills a guest that outlasts the limit, and leaves the later ones their share", async () => {
    const played = await play({ 20: [ALLOW], 25: [BATTERY] }, 105, { failure_model: { stops_after: 500 } });
    assert.deepEqual(
      played.since(25, /stop.ok/).map(({ subject }) => subject),
      ["app102", "db101", "web103"],
    );
    assert.equal(played.offAt.length, 3);
  });

  it("sends the last writes from a host that learns of it just before the limit", async () => {
    const reach = (up: boolean) => ({ op: "api.reach", up, alone: true, nodes: ["n1"], controllers: false });
    const crash = { op: "leader.crash", seconds: 100, standby: false };
    const ops = { 24: [reach(false)], 25: [{ ...SHUTDOWN, seconds: 45 }], 40: [crash], 64: [reach(true)] };
    const played = await play(ops, 80);
    const [learned, stop] = played.since(64, /^(shutdown.requested|stop.begin)/).map(({ t }) => t);
    assert.deepEqual([stop - learned < 1, played.offAt.length], [true, 3]);
  });

  it("does not wait for a dead host", async () => {
    const played = await play(
      { 25: [{ op: "node.power", node: "n3", on: false }], 70: [SHUTDOWN], 100: on("n1", "n2") },
      140,
    );
    assert.equal(played.offAt.length, 2);
    assert.deepEqual(played.sequence(70, "start"), GUESTS);
    assert.deepEqual(played.places, ["n1", "n2", "n1"]);
  });

  it("continues after a restart of an agent", async () => {
    const restart = { 32: [{ op: "agent.kill", node: "n3" }], 34: [{ op: "agent.start", node: "n3" }] };
    assertReturned(await play({ 20: [ALLOW], 25: [BATTERY], ...restart, 65: on(...NODES) }, 100), 25);
  });

  it("meets the limit although an agent dies", async () => {
    const played = await play({ 20: [ALLOW], 25: [BATTERY], 29: [{ op: "agent.kill", node: "n1" }] }, 112);
    assert.equal(played.offAt.length, 3);
  });

  it("remembers the guests through a second outage that comes before they have started", async () => {
    const ops = { 20: [ALLOW], 25: [BATTERY], 55: on("n1", "n2"), 70: [BATTERY], 100: on(...NODES) };
    const played = await play(ops, 140);
    assert.equal(played.offAt.length, 5);
    assertReturned(played, 25);
  });

  if (LONG)
    for (const seconds of [1900, -1900])
      it(`keeps a guest's start delay if its host's clock is off by ${seconds} s`, async () => {
        const wrong = [
          { op: "clock.step", node: "n1", seconds },
          { op: "guest.set", service: "db101", startDelaySeconds: 20 },
        ];
        const played = await play({ 20: wrong, 25: [SHUTDOWN], 55: on(...NODES) }, 105);
        assertReturned(played, 25);
        const [db, app] = played.since(55, /start.ok/);
        assert.ok(app.t - db.t >= 19, `${app.t - db.t}`);
      });

  it("is not repeated by an etcd restore", async () => {
    const ops = { 25: [SHUTDOWN], 26: [{ op: "store.backup" }], 55: on(...NODES), 90: [{ op: "store.restore" }] };
    const played = await play(ops, 150);
    assert.deepEqual([played.offAt.length, played.places], [3, NODES]);
  });

  for (const mode of ["live", "restart"])
    it(`cancels a slow move (${mode})`, async () => {
      const move = [
        { op: "transfer.link", node: "n2", up: true, seconds: 500, only_full: true },
        { op: "service.move", service: "web103", target: "n2", mode },
      ];
      assertReturned(await play({ 22: move, 25: [SHUTDOWN], 65: on(...NODES) }, 100, { machine: true }), 25);
    });

  it("replicates and resumes a guest without HA that a relocation has already stopped", async () => {
    const move = { op: "service.move", service: "app102", target: "n3", mode: "restart" };
    const stall = { op: "transfer.link", node: "n3", up: true, seconds: 500 };
    const played = await play({ 22: [move], 25: [stall], 38: [SHUTDOWN], 70: on(...NODES) }, 100);
    assert.equal(played.since(38, /stop.ok/)[0].subject, "app102");
    assertReturned(played, 38);
  });

  it("stops and resumes a guest with a synchronous copy", async () => {
    const web = { machine: true, jobs: { n1: { schedule: "daily", synchronous: "Continue" } } };
    assertReturned(await play({ 35: [SHUTDOWN], 70: on(...NODES) }, 105, web), 35);
  });
});
