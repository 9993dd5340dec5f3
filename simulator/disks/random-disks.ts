/** Random worlds whose guests have local disks. Loss of data needs a few faults in the right order, so they are small and their histories slow. */
import { duration, lasting, type Motif, type Scene, type Timed } from "../motif.ts";
import type { Random } from "../random.ts";
import { AGENT_FAULTS, API_FAULTS, cut } from "../random-faults.ts";
import { FIRST_FAULT, type World } from "../random-world.ts";
import type { Op } from "../scenario.ts";

export function randomDiskWorld(random: Random, defect?: string): World {
  const nodes = ["node1", "node2", "node3", "node4"].slice(0, random.pick([3, 3, 3, 3, 4]));
  const ids = ["vm:101", "vm:102"].slice(0, random.pick([1, 1, 2]));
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
    ...(defect !== undefined && { defect }),
  };
}

function randomService(random: Random, nodes: readonly string[], node: string): Record<string, unknown> {
  const targets = random.some(
    nodes.filter((other) => other !== node),
    0.85,
  );
  return {
    node,
    want: "started",
    volumes: random.pick([1, 1, 2]),
    writes_every: random.pick([1, 1, 1, 7, 1000]),
    ...(random.chance(0.35) && { max_data_age: random.pick([20, 45, 90]) }),
    ...(random.chance(0.2)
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
  const motifs = [...random.some(MOTIFS, 0.4), powerCycle];
  const node = () => (random.chance(0.4) ? home : random.pick(nodes));
  const history: Timed[] = [];
  let at = FIRST_FAULT + random.between(0, 50);
  for (let i = random.int(2, 7); i > 0; i -= 1) {
    const motif = random.pick(history.length === 0 ? openings(random, nodes, home) : motifs);
    const ops = motif({ random, nodes, services, at, node });
    history.push(...ops);
    const end = Math.max(at, ...ops.map((each) => each.at));
    at = random.chance(0.5) ? end + random.between(0, 35) : random.between(at, end + 3);
  }
  history.push({ at: Math.max(...history.map((each) => each.at)) + 70, op: { op: "delay" } });
  return history.map(({ at, op }) => ({ at: Math.round(at * 10) / 10, op })).sort((a, b) => a.at - b.at);
}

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
const deletesJob = command("job.delete", (random) => ({ keep: random.chance(0.3) }));

/** Long enough for a failover. */
function outage(fails: (node: string) => Op, ends: (node: string) => Op, longest = 90): Motif {
  return ({ random, node, at }) => {
    const name = node();
    return [
      { at, op: fails(name) },
      { at: at + random.between(30, longest), op: ends(name) },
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

/** One motif follows another one. */
function followed(first: Motif, ...next: readonly Motif[]): Motif {
  return (scene: Scene) => {
    const before = first(scene);
    const at = Math.max(...before.map(({ at }) => at)) + duration(scene.random, 40);
    return [...before, ...scene.random.pick(next)({ ...scene, at })];
  };
}

/** Something happens while a guest is stopped. */
function whileStopped(...inner: readonly Motif[]): Motif {
  return (scene: Scene) => {
    const { random, services, at } = scene;
    const service = random.pick(services);
    const between = random.pick(inner)({ ...scene, services: [service], at: at + random.between(1, 20) });
    const end = Math.max(...between.map((each) => each.at)) + random.between(1, 50);
    const want = (state: string): Op => ({ op: "service.want", service, state });
    return [{ at, op: want("stopped") }, ...between, { at: end, op: want("started") }];
  };
}

/** At first it is known where the guests run. So the first faults can hit their host, and set the copies on two others apart. */
function openings(random: Random, nodes: readonly string[], home: string): Motif[] {
  const on = (node: string) => (motif: Motif) => (scene: Scene) => motif({ ...scene, node: () => node });
  const one = random.pick(nodes.filter((node) => node !== home));
  const [source, first, second] = [on(home), on(one), on(random.pick(nodes.filter((n) => n !== home && n !== one)))];
  const ends = [powerCycle, powerCycle, isolation, isolation, shutdown].map(source);
  const away = during(source(deadLink), source(powerCycle));
  return [
    (scene) => {
      const cutOff = source(deadLink)(scene);
      const stopped = whileStopped(source(powerCycle), followed(source(powerCycle), first(move)));
      return [...cutOff, ...stopped({ ...scene, at: scene.at + 1 })];
    },
    followed(first(run), ...ends, away),
    followed(first(move), first(powerCycle), followed(source(move), source(powerCycle))),
    during(first(deadLink), followed(second(run), ...ends), ...ends),
    during(first(slowLink), followed(first(run), ...ends)),
    during(first(maintenance), followed(first(run), followed(source(powerCycle), second(powerCycle)))),
    during(source(poolLost), first(deletesJob)),
    ({ at, ...scene }) => [
      { at, op: { op: "pool.mend", node: home, empty: true } },
      ...first(deletesJob)({ ...scene, at: at + duration(random, 20) }),
    ],
  ];
}

const MOTIFS: readonly Motif[] = [
  move,
  run,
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
  during(poolLost, deletesJob, command("policy.unselect")),
  followed(move, powerCycle, isolation, poolLost),
  followed(run, powerCycle, isolation),
  followed(powerCycle, powerCycle, command("service.consent")),
  followed(deletesJob, command("job.add", randomSchedule), powerCycle),
  followed(command("policy.delete"), powerCycle),
  (scene) => scene.random.pick([...API_FAULTS, ...AGENT_FAULTS])(scene),
];
