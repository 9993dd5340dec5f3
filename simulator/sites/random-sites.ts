/** Random worlds with two sites and all features. Their histories mix overlapping operations, promotions and faults. */
import type { Motif, Timed } from "../motif.ts";
import type { Random } from "../random.ts";
import type { World } from "../random-world.ts";
import { PAIRS, type PairCounts } from "./overlaps.ts";
import { overlapping } from "./random-operations.ts";
import { SITE_MOTIFS } from "./random-site-faults.ts";

/** Seconds. All guests run and have their copies by then. */
const FIRST_OPERATION = 25;
/** Overlaps are drawn from this many pairs with the lowest counts: all while a pair has none, and later half. */
const RAREST = 8;

/** @param seen how often each pair of operations has overlapped in earlier worlds */
export function randomSiteWorld(random: Random, seen: PairCounts, defect?: string): World {
  const sizes = random.pick([
    [3, 3],
    [3, 2],
    [3, 2],
    [2, 3],
  ]);
  const sites = ["a", "b"].map((site, i) => Array.from({ length: sizes[i] ?? 0 }, (_, n) => `${site}${n + 1}`));
  const services = randomServices(random, sites);
  return {
    cluster: {
      token_milliseconds: 3000,
      watchdog_seconds: 10,
      qdevice: sizes.includes(2) && random.chance(0.7),
      transfer_network: random.chance(0.7),
      protection: true,
      standby_copies: random.pick([1, 2, 2]),
    },
    nodes: sites.flat(),
    hasSites: true,
    racks: {},
    neverJoined: [],
    services,
    groups: {},
    rules: [],
    policy: { on_shutdown: random.pick(["conditional", "conditional", "freeze", "failover", "migrate"]) },
    history: randomHistory(random, sites, services, seen),
    ...(defect !== undefined && { defect }),
  };
}

/** The last one may stay at its site. The others are mirrored. */
function randomServices(random: Random, sites: readonly string[][]): World["services"] {
  const length = random.pick([2, 2, 2, 3]);
  const services = Array.from({ length }, (_, i) => {
    const nodes = sites[i > 0 && random.chance(0.25) ? 1 : 0] ?? [];
    const node = random.pick(nodes);
    const others = nodes.filter((other) => other !== node);
    const targets = random.chance(0.25) ? others : [random.pick(others)];
    const schedule = () => (random.chance(0.9) ? { interval: random.pick([10, 20]) } : { schedule: "*/1" });
    const [isMachine, isMirrored] = [random.chance(0.7), i < length - 1 || random.chance(i < 2 ? 0.75 : 0.4)];
    const service = {
      node,
      want: "started",
      volumes: random.pick([1, 1, 2]),
      ...(isMachine && { machine: true, hot_plug: i !== 1 }),
      ...(random.chance(0.15) && { run_strategy: "Always" }),
      ...(random.chance(0.6) && { start_order: random.int(1, 3) }),
      ...(isMirrored && { mirror: schedule() }),
      ...(random.chance(0.15)
        ? { policy: { count: 1, ...schedule() } }
        : { jobs: Object.fromEntries(targets.map((target) => [target, schedule()])) }),
    };
    return [`${isMachine ? "m" : "s"}${isMirrored ? 100 + i : 500}`, service] as const;
  });
  return Object.fromEntries(services);
}

function randomHistory(random: Random, sites: readonly string[][], all: World["services"], seen: PairCounts): Timed[] {
  const guests = Object.keys(all);
  // Only their volumes can move to another storage.
  const local = guests.filter((name) => all[name]?.mirror === undefined);
  const pairs = PAIRS.filter((pair) => local.length > 0 || !pair.includes("VolumeMove"));
  const shuffled = pairs.map((pair) => ({ pair, rank: (seen[pair] ?? 0) + random.between(0, 1) }));
  const rarest = shuffled.sort((a, b) => a.rank - b.rank).slice(0, RAREST);
  const share = pairs.every((pair) => seen[pair]) ? 0.5 : 1;
  // Most of what happens hits one guest. All have a snapshot and a backup to restore.
  const subject = random.pick(guests);
  const history: Timed[] = guests.flatMap((service) =>
    ["snapshot.take", "backup.take"].map((op) => ({ at: 15, op: { op, service } })),
  );
  let at = FIRST_OPERATION;
  for (let count = random.int(2, 5); count > 0; count -= 1) {
    const nodes = random.pick(sites);
    const services = [random.chance(0.8) ? subject : random.pick(guests)];
    const overlap = (): Motif => {
      const pair = random.chance(share) ? random.pick(rarest).pair : random.pick(pairs);
      return (given) => overlapping(pair)(pair.includes("VolumeMove") ? { ...given, services: local } : given);
    };
    const scene = { random, nodes, services, at, node: () => random.pick(nodes) };
    const ops = random.chance(0.5) ? overlap()(scene) : random.pick(SITE_MOTIFS)(scene);
    // Virtual time is what costs, so another guest often has operations of its own meanwhile.
    if (random.chance(0.6))
      ops.push(...overlap()({ ...scene, services: guests.filter((guest) => guest !== services[0]) }));
    history.push(...ops);
    const end = Math.max(at, ...ops.map((each) => each.at + Number(each.op.op === "during" ? each.op.seconds : 0)));
    history.push({ at: end, op: { op: "delay" } });
    at = random.chance(0.5) ? end + random.between(0, 15) : random.between(at, end);
  }
  return history
    .map(({ at, op }) => ({ at: Math.round(at * 10) / 10, op }))
    .sort((a, b) => a.at - b.at)
    .filter(({ op }, i, all) => op.op !== "delay" || i === all.length - 1);
}
