/** Generates ordinary worlds: default settings, and one fault or one administrator's action at a time. */
import { Random } from "../random.ts";
import { episodeOf } from "./episode.ts";
import { endOf, type Step, shifted } from "./motif.ts";
import { HEALTHY, inTurn, type Needs, ORDINARY } from "./ordinary-motifs.ts";
import { FIRST_FAULT, type Plan, withHistory } from "./plan.ts";
import { KINDS, type Kind } from "./swarm.ts";

type Guest = Plan["services"][string];

/** The default of `removalDelaySeconds`. */
const DAY_SECONDS = 86_400;

/**
 * The same arguments always give the same world. Consecutive worlds open with the motifs in turn, so that a short search
 * plays them all.
 */
export function ordinaryPlan(kind: Kind, seed: number, index: number): Plan {
  const random = new Random(seed, index, KINDS.length + KINDS.indexOf(kind));
  const openings = ORDINARY.filter(([needs]) => kind !== "cluster" || needs === "nothing");
  const [needs, opening] = openings[(seed + index) % openings.length] as (typeof ORDINARY)[number];
  const setup = ordinarySetup(random, kind, needs);
  const guests = Object.entries(setup.services);
  const steps: Step[] = [];
  for (let episode = 0, episodes = random.pick([1, 2, 2, 3]); episode < episodes; episode += 1) {
    const [guest, has] = random.pick(episode === 0 ? guests.slice(0, 1) : guests);
    const motif = episode === 0 ? opening : random.pick(ORDINARY.filter(([each]) => suits(has, each)))[1];
    const own = episodeOf(inTurn(motif), { random, setup, episode, atStandby: false, guest });
    steps.push(...shifted(withTurns(own, episode), Math.max(FIRST_FAULT, endOf(steps))));
  }
  return withHistory(setup, steps);
}

/** Assigns the roles again after each wait for a healthy cluster, because the guest may have moved. */
function withTurns(steps: readonly Step[], episode: number): Step[] {
  let turn = 0;
  return steps.map(([at, ...ops]) => [
    at,
    ...ops.map((op) => ({ ...op, episode: `${episode}.${op.op === HEALTHY.op ? turn++ : turn}` })),
  ]);
}

function suits({ volumes, jobs, policy, failure_model: slowStop, ha_policy: haPolicy }: Guest, needs: Needs): boolean {
  const copies = jobs ?? policy;
  const has = { copies, jobs, policy, "no-copies": volumes && !copies, "slow-stop": copies && slowStop };
  return Boolean({ ...has, "ha-policy": haPolicy, nothing: true }[needs]);
}

/** @param needs what the first guest must have */
function ordinarySetup(random: Random, kind: Kind, needs: Needs): Omit<Plan, "history"> {
  const hasSites = kind === "sites";
  const size = hasSites ? 3 : random.pick([2, 3, 3, 3, 3, 3, 4, 5]);
  const nodes = Array.from({ length: size }, (_, i) => `${hasSites ? "a" : "node"}${i + 1}`);
  const guests = Array.from({ length: random.pick([1, 1, 1, 2]) }, (_, i) => {
    let guest = ordinaryGuest(random, kind, nodes);
    while (i === 0 && !suits(guest, needs)) guest = ordinaryGuest(random, kind, nodes);
    return [`${guest.machine ? "m" : "s"}${100 + i}`, guest] as const;
  });
  return {
    cluster: { ordinary: true, qdevice: size % 2 === 0, ...(hasSites && { protection: true }) },
    nodes: hasSites ? [...nodes, "b1", "b2", "b3"] : nodes,
    ...(hasSites && { hasSites }),
    services: Object.fromEntries(guests),
    racks: {},
    neverJoined: [],
    groups: {},
    rules: [],
    policy: {},
  };
}

function ordinaryGuest(random: Random, kind: Kind, nodes: readonly string[]): Guest {
  const node = random.pick(nodes);
  const others = nodes.filter((other) => other !== node);
  const slowStop = { start_failures: 0, move_failures: 0, cannot_stop: false, stops_after: random.int(35, 55) };
  return {
    node,
    want: "started",
    ...((kind === "sync" || (kind !== "cluster" && random.chance(0.6))) && { machine: true }),
    ...(random.chance(0.2) && { failure_model: slowStop }),
    ...(kind !== "cluster" && ordinaryDisks(random, others, kind === "sync")),
    ...(kind === "sites" && { mirror: { schedule: "*/1" } }),
  };
}

function ordinaryDisks(random: Random, others: readonly string[], isSync: boolean): Guest {
  const job = { ...(random.chance(0.5) && { schedule: "*/1" }), ...(isSync && { synchronous: "Continue" }) };
  const targets = isSync || random.chance(0.7) ? [random.pick(others)] : others.slice(0, 2);
  const jobs = { jobs: Object.fromEntries(targets.map((target) => [target, job])) };
  const policy = { policy: { ...job, count: targets.length, removal_delay: DAY_SECONDS } };
  return {
    volumes: random.pick([1, 1, 2]),
    ...(random.chance(0.25) && { ha_policy: true }),
    ...random.pick([jobs, jobs, jobs, jobs, policy, policy, policy, {}]),
  };
}
