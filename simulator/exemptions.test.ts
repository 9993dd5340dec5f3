import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { EXEMPTIONS } from "./exemptions.ts";
import { parseScenario } from "./scenario.ts";
import { simulate, World } from "./world.ts";

const nodes = Object.fromEntries(["n1", "n2", "n3"].map((name) => [name, { power: true, network: true }]));

function play(guest: object, steps: object, until: number, defect?: string) {
  const setup = { nodes, services: { s100: { node: "n1", ...guest } } };
  const times = Object.keys(steps).map(Number);
  return simulate(parseScenario({ setup, steps: Object.values(steps), step_times: times, end_time: until, defect }));
}

test("each exemption names a section of the manual", () => {
  for (const { see } of Object.values(EXEMPTIONS)) {
    const [page, anchor] = see.split("#");
    const text = readFileSync(new URL(`../docs/${page}`, import.meta.url), "utf8");
    assert.ok(new RegExp(`^#+ ${anchor.replaceAll("-", ".")}$`, "im").test(text), see);
  }
});

test("a broken watchdog excuses a double run only on its own host", async () => {
  const reason = async (node: string) => {
    const steps = {
      20: [
        { op: "watchdog.break", node },
        { op: "node.network", node: "n1", up: false },
      ],
    };
    const events = await play({}, steps, 60, "stale-quorum-proof");
    return events.find(({ kind }) => kind === "guest.runs-twice").because;
  };
  assert.equal(await reason("n1"), EXEMPTIONS["broken-watchdog"].because);
  assert.equal(await reason("n3"), undefined);
});

test("an etcd restore does not hide that a broken watchdog caused a double run", async () => {
  const network = { op: "node.network", node: "n1" };
  const steps = {
    20: [{ op: "store.backup" }],
    25: [
      { op: "watchdog.break", node: "n1" },
      { ...network, up: false },
    ],
    80: [{ op: "store.restore" }, { ...network, up: true }],
  };
  const violations = (await play({}, steps, 100)).filter((event) => event.class === "violation");
  assert.deepEqual([...new Set(violations.map(({ because }) => because))], [EXEMPTIONS["broken-watchdog"].because]);
});

test("an edit of the votes does not excuse a late fence", async () => {
  const steps = {
    15: [{ op: "votes.set", node: "n3", votes: 1 }],
    20: [{ op: "node.power", node: "n1", on: false }],
  };
  const { kind, because } = (await play({}, steps, 70, "proof-begins-anew")).find((e) => e.class === "violation");
  assert.deepEqual([kind, because], ["late-fence", undefined]);
});

test("a guest counts as guarded only once it has run under an armed watchdog", async () => {
  const setup = { nodes, services: { s100: { node: "n1" } } };
  const steps = [[{ op: "disarm", mode: "freeze" }]];
  const world = await World.make(parseScenario({ setup, steps, step_times: [45], end_time: 50 }));
  const guarded = [];
  for (const at of [1_000, 44_000, 49_000])
    world.time.at(at, () => guarded.push(world.dataRules.health.guards.has("s100")));
  await world.run();
  assert.deepEqual(guarded, [false, true, false]);
});

test("a hidden loss is found although the controllers had just restarted", async () => {
  const steps = {
    50: [
      { op: "node.power", node: "n1", on: false },
      { op: "leader.crash", seconds: 1, standby: false },
    ],
  };
  const events = await play({ volumes: 1, jobs: { n2: { schedule: "daily" } } }, steps, 120, "copy-seems-newer");
  assert.equal(events.find((event) => event.class === "violation")?.kind, "data.loss-not-shown");
});

test("an early step runs right after the failover on its episode's host, and advances later steps", async () => {
  const power = { op: "node.power", node: "$host", service: "s100", episode: 1 };
  const steps = { 20: [{ ...power, on: false }], 200: [{ ...power, on: true, early: true }], 203: [{ op: "delay" }] };
  const events = await play({}, steps, 205);
  const [, on, delay] = events.filter(({ kind }) => kind === "inject");
  const started = events.findLast(({ kind }) => kind === "start.ok");
  assert.ok(started.t > 20 && on.t >= started.t && on.t < started.t + 5);
  assert.deepEqual([on.cmd.node, delay.t - on.t], ["n1", 3]);
});

const withFenceDelay = (milliseconds: number) => ({
  api: { all: () => [{ status: { timings: { fenceDelay: { milliseconds } } } }] },
});

test("only a host that wrote after it was lost excuses an understated loss", () => {
  const { applies } = EXEMPTIONS["written-until-reset"];
  const excuses = (cutOffMs: number) => applies({ details: { excessMs: 5000, cutOffMs }, world: withFenceDelay(0) });
  assert.deepEqual([0, 4000, 5000].map(excuses), [false, false, true]);
});

test("a broken watchdog excuses only the writes since it should have fired", () => {
  const { applies } = EXEMPTIONS["written-without-reset"];
  const details = { excessMs: 30_000, cutOffMs: 60_000 };
  const excuses = (overdueMs) => applies({ details: { ...details, overdueMs }, world: withFenceDelay(19_000) });
  assert.deepEqual([0, 9000, 10_000].map(excuses), [false, false, true]);
});

test("only a freeze that interrupts a start extends its window, by the time since the Lease was deleted", () => {
  const excuses = ([from, until]) =>
    EXEMPTIONS["lease-deleted-during-start"].applies({
      subject: "s100",
      details: { node: "n1", deletedAt: 10_000 },
      ops: [{ op: "namespace.delete" }],
      world: {
        time: { now: 40_000 },
        recorder: { events: [{ kind: "start.begin", subject: "s100", at: "n1", t: 4 }] },
        scenario: { cluster: { apiLatencyMs: 0 } },
        nodes: new Map([["n1", { link: { state: {} }, freezes: [{ from, until }] }]]),
      },
    });
  const freezes = [
    [5_000, 40_000],
    [11_000, 40_000],
    [12_000, 40_000],
    [5_000, 38_000],
    [3_000, 40_000],
  ];
  assert.deepEqual(freezes.map(excuses), [true, true, false, false, false]);
});

test("a volume that a promotion lacks is excused only if a user removed it at that site since the promotion began", () => {
  const [began, removed] = [
    { subject: "s100", site: "b", kind: "mirror.phase", phase: "Promoting" },
    { subject: "s100", site: "b", kind: "volume.removed", volume: "disk2" },
  ];
  const applies = (events) =>
    EXEMPTIONS["removed-during-promotion"].applies({
      subject: "s100",
      details: { dropped: ["disk2"] },
      world: { recorder: { events } },
    });
  const others = [
    [removed, began],
    [began],
    [began, { ...removed, site: "a" }],
    [began, { ...removed, volume: "disk3" }],
  ];
  assert.deepEqual([[began, removed], ...others].map(applies), [true, false, false, false, false]);
});
