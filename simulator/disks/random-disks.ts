/**
 * Random worlds whose guests have local disks. Loss of data needs a few faults in the right order, so they are small
 * and their histories slow.
 */
import { duration, lasting, type Motif, type Scene, type Timed } from "../motif.ts";
import type { Random } from "../random.ts";
import { AGENT_FAULTS, API_FAULTS, cut } from "../random-faults.ts";
import { FIRST_FAULT, type World } from "../random-world.ts";
import type { Op } from "../scenario.ts";

/** Seconds that a guest may stay down before that is a violation. */
const REST = 80;

export function randomDiskWorld(random: Random, defect?: string): World {
  const nodes = ["node1", "node2", "node3", "node4"].slice(0, random.pick([3, 3, 3, 3, 4]));
  const ids = ["vm:101", "vm:102"].slice(0, random.pick([1, 1, 1, 2]));
  const home = random.pick(nodes);
  const priorities = Object.fromEntries(nodes.map((node) => [node, node === home ? 3 : random.int(0, 2)]));
  const isGrouped = random.chance(0.5);
  const service = () => ({ ...randomService(random, nodes, home), ...(isGrouped && { group: "g1" }) });
  return {
    cluster: { token_milliseconds: 3000, watchdog_seconds: 10, qdevice: false, transfer_network: random.chance(0.7) },
    nodes,
    racks: {},
    neverJoined: [],
    services: Object.fromEntries(ids.map((id) => [id, service()])),
    groups: isGrouped ? { g1: { nodes: priorities, nofailback: random.chance(0.3) } } : {},
    rules: [],
    policy: { on_shutdown: random.pick(["conditional", "conditional", "freeze", "failover", "migrate"]) },
    history: randomHistory(random, nodes, ids, home),
    rest: REST,
    ...(defect !== undefined && { defect }),
  };
}

function randomService(random: Random, nodes: readonly string[], node: string): Record<string, unknown> {
  const targets = random.some(
    nodes.filter((other) => other !== node),
    0.92,
  );
  const strategy = random.chance(0.3) && { run_strategy: random.pick(["Always", "Always", "Manual"]) };
  return {
    node,
    want: "started",
    volumes: random.pick([1, 1, 2]),
    writes_every: random.pick([1, 1, 1, 1, 7, 1000]),
    ...(strategy || (random.chance(0.35) && { max_data_age: random.pick([10, 20, 45, 90]) })),
    ...(random.chance(0.15)
      ? { policy: { count: random.int(1, 2), ...randomSchedule(random) } }
      : { jobs: Object.fromEntries(targets.map((target) => [target, randomSchedule(random)])) }),
  };
}

function randomSchedule(random: Random): object {
  return random.pick([
    { schedule: "*/1" },
    { schedule: "*/1" },
    { schedule: "daily" },
    { schedule: "daily" },
    { interval: 5 },
  ]);
}

function randomHistory(random: Random, nodes: readonly string[], services: readonly string[], home: string): Timed[] {
  // A few kinds of faults that come often meet in more ways than all that come once.
  const motifs = [...random.some(MOTIFS, 0.2), powerCycle];
  const node = () => (random.chance(0.4) ? home : random.pick(nodes));
  // Guests that run on demand wait for this.
  const history: Timed[] = services.map((service) => ({ at: 1, op: want(service, "started") }));
  let at = FIRST_FAULT + duration(random, 35);
  const more = Array.from({ length: random.pick([0, 0, 0, 1, 1, 1, 2, 4]) }, () => random.pick(motifs));
  for (const motif of [random.pick(openings(random, nodes, home)), ...more]) {
    const ops = motif({ random, nodes, services, at, node });
    history.push(...ops);
    const end = Math.max(at, ...ops.map((each) => each.at));
    at = random.chance(0.5) ? end + random.between(0, 35) : random.between(at, end + 3);
  }
  // A wrong report shows only after a long time without a change.
  if (random.chance(0.15)) history.push({ at: Math.max(...history.map(({ at }) => at)) + REST, op: { op: "delay" } });
  return history.map(({ at, op }) => ({ at: Math.round(at * 10) / 10, op })).sort((a, b) => a.at - b.at);
}

const want = (service: string, state: string): Op => ({ op: "service.want", service, state });
const power = (on: boolean) => (node: string) => ({ op: "node.power", node, on });
const link = (more: object) => (node: string) => ({ op: "transfer.link", node, ...more });
const pool = (op: string, more?: object) => (node: string) => ({ op, node, ...more });

/** An operation of an administrator on one guest, and on one node where it needs that. */
function command(op: string, more: (random: Random) => object = () => ({})): Motif {
  return ({ random, services, node, at }) => [
    { at, op: { op, service: random.pick(services), target: node(), ...more(random) } },
  ];
}

const move = command("service.move", (random) => ({ mode: random.pick(["live", "restart"]) }));
const run = command("job.run");
const restart = command("guest.request", () => ({ action: "Restart" }));
const deletesJob = command("job.delete", (random) => ({ keep: random.chance(0.3) }));
/** However its jobs were made. */
const endsReplication: Motif = ({ random, nodes, services, at }) => {
  const service = random.pick(services);
  const ops = [{ op: "policy.unselect", service }, ...nodes.map((target) => ({ op: "job.delete", service, target }))];
  return ops.map((op) => ({ at, op }));
};
const newDisks: Motif = ({ node, at }) => [{ at, op: { op: "pool.mend", node: node(), empty: true } }];

/** Long enough for a failover. */
function outage(fails: (node: string) => Op, ends: (node: string) => Op, longest = 90): Motif {
  return ({ random, node, at }) => {
    const name = node();
    return [
      { at, op: fails(name) },
      { at: at + random.between(30, random.chance(0.6) ? 50 : longest), op: ends(name) },
    ];
  };
}

const powerCycle = outage(power(false), power(true), 120);
const shutdown = outage((node) => ({ op: "node.shutdown", node }), power(true));
const ring = (up: boolean) => (node: string) => ({ op: "node.ring", node, up });
const isolation = outage(ring(false), ring(true), 120);
const slowLink = outage(link({ seconds: 100 }), link({}), 150);
const deadLink = outage(link({ up: false }), link({}), 150);
const maintenance = outage(
  (node) => ({ op: "maintenance", node, enable: true }),
  (node) => ({ op: "maintenance", node, enable: false }),
);
const poolLost: Motif = (scene) =>
  outage(pool("pool.lose"), pool("pool.mend", { empty: scene.random.chance(0.6) }), 170)(scene);

/** One motif begins while another one lasts. */
function during(outer: Motif, ...inner: readonly Motif[]): Motif {
  return (scene: Scene) => {
    const first = outer(scene);
    const end = Math.max(...first.map(({ at }) => at));
    return [...first, ...scene.random.pick(inner)({ ...scene, at: scene.random.between(scene.at, end) })];
  };
}

/** One motif begins right after another one has begun. */
function within(outer: Motif, ...inner: readonly Motif[]): Motif {
  return (scene: Scene) => [
    ...outer(scene),
    ...scene.random.pick(inner)({ ...scene, at: scene.at + scene.random.between(0, 5) }),
  ];
}

/** A motif begins when the cluster has had time to notice what came before. */
function later(motif: Motif): Motif {
  return (scene: Scene) => motif({ ...scene, at: scene.at + scene.random.between(15, 30) });
}

/** One motif follows another one. */
function followed(first: Motif, ...next: readonly Motif[]): Motif {
  return (scene: Scene) => {
    const before = first(scene);
    const at = Math.max(...before.map(({ at }) => at)) + duration(scene.random, 25);
    return [...before, ...scene.random.pick(next)({ ...scene, at })];
  };
}

/** Something happens while a guest is stopped. */
function whileStopped(...inner: readonly Motif[]): Motif {
  return (scene: Scene) => {
    const { random, services, at } = scene;
    const service = random.pick(services);
    const between = random.pick(inner)({ ...scene, services: [service], at: at + random.between(1, 15) });
    const pause = random.chance(0.3) ? random.between(1, 25) : random.between(25, 40);
    const end = Math.max(...between.map((each) => each.at)) + pause;
    return [{ at, op: want(service, "stopped") }, ...between, { at: end, op: want(service, "started") }];
  };
}

/**
 * At first it is known where the guests run. So the first faults can hit their host, and set the copies on two others
 * apart.
 */
function openings(random: Random, nodes: readonly string[], home: string): Motif[] {
  const on = (node: string) => (motif: Motif) => (scene: Scene) => motif({ ...scene, node: () => node });
  const one = random.pick(nodes.filter((node) => node !== home));
  const [source, first, second] = [on(home), on(one), on(random.pick(nodes.filter((n) => n !== home && n !== one)))];
  const orderly = [isolation, shutdown].map(source);
  const ends = [source(powerCycle), ...orderly];
  const missesEnd = followed(first(run), within(first(deadLink), ...orderly));
  return [
    within(source(deadLink), whileStopped(source(powerCycle))),
    within(source(deadLink), whileStopped(followed(source(powerCycle), first(move)))),
    followed(first(run), source(powerCycle)),
    missesEnd,
    missesEnd,
    followed(first(move), first(powerCycle), followed(source(move), source(powerCycle))),
    within(first(slowLink), followed(first(run), ...ends)),
    within(first(maintenance), followed(first(run), followed(source(powerCycle), second(powerCycle)))),
    followed(source(newDisks), later(endsReplication)),
    (scene) => random.pick([during(source(poolLost), endsReplication), source(maintenance), ...ends])(scene),
  ];
}

const MOTIFS: readonly Motif[] = [
  move,
  run,
  restart,
  newDisks,
  powerCycle,
  shutdown,
  isolation,
  maintenance,
  poolLost,
  cut,
  lasting(pool("pool.fill"), pool("pool.mend"), 170),
  lasting(pool("pool.suspend"), pool("pool.mend"), 170),
  lasting(power(false), power(true), 20),
  ({ node, at }) => [{ at, op: { op: "node.reboot", node: node() } }],
  whileStopped(powerCycle, powerCycle, shutdown, poolLost, move),
  whileStopped(followed(powerCycle, move)),
  during(deadLink, whileStopped(powerCycle, followed(powerCycle, move))),
  during(deadLink, isolation, powerCycle, shutdown, move),
  during(slowLink, followed(run, isolation, powerCycle, shutdown, move)),
  during(maintenance, followed(run, powerCycle), followed(powerCycle, powerCycle)),
  during(poolLost, deletesJob, endsReplication),
  followed(newDisks, deletesJob, endsReplication),
  during(maintenance, move, restart, shutdown, whileStopped(move)),
  followed(move, powerCycle, isolation, poolLost),
  followed(run, powerCycle, isolation),
  followed(powerCycle, powerCycle, command("service.consent")),
  followed(deletesJob, command("job.add", randomSchedule), powerCycle),
  followed(command("policy.delete"), powerCycle),
  (scene) => scene.random.pick([...API_FAULTS, ...AGENT_FAULTS])(scene),
];
