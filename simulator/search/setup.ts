/** Generates the hosts, guests and settings of a random scenario. */
import { FAST_FAILOVER } from "../../crds/index.ts";
import type { Random } from "../random.ts";
import type { ScenarioJob } from "../scenario.ts";
import { BACKED_UP, type Plan } from "./plan.ts";

/** The probability that a random scenario has each feature. All are drawn independently. */
export const FEATURES = {
  disks: 1,
  sites: 0,
  sync: 0.15,
  machines: 0.6,
  fastProfile: 0.3,
  otherTimings: 0.2,
  apiLatency: 0.4,
  manyHosts: 0.15,
  neverJoined: 0.1,
  groups: 0.35,
  rules: 0.25,
  scheduler: 0.25,
  failingGuests: 0.15,
  withoutHa: 0.25,
  ageLimits: 0.35,
  lateMirrors: 0.6,
  dailyJobs: 0.25,
};
export type Features = Readonly<Record<keyof typeof FEATURES, boolean>>;

export function randomSetup(random: Random, has: Features): Omit<Plan, "history"> {
  const sites = (has.sites ? ["a", "b"] : ["node"]).map((prefix, i) => {
    const length = has.manyHosts && i === 0 ? random.int(4, 7) : random.pick([2, 3, 3, 3]);
    return Array.from({ length }, (_, n) => `${prefix}${n + 1}`);
  });
  const [nodes, [first = []]] = [sites.flat(), sites];
  const count = random.int(has.sites ? 2 : 1, has.disks ? 3 : 6);
  // Put most guests on one host, so that a single host failure tests several failovers.
  const homes = [random.pick(first)];
  const guests = Array.from({ length: count }, (_, i) => {
    const node = random.pick(i === 0 || random.chance(0.6) ? homes : nodes);
    const others = sites.find((site) => site.includes(node))?.filter((other) => other !== node) ?? [];
    const isMachine = has.disks && ((has.sync && i === 0) || (has.machines && random.chance(0.8)));
    const isMirrored = has.sites && (i < count - 1 || random.chance(0.6));
    const guest = {
      node,
      ...randomGuest(random, has),
      ...(has.disks && randomDisks(random, has, others, isMachine)),
      ...(isMirrored && {
        mirror: { ...random.pick(SCHEDULES.slice(0, 3)), from: has.lateMirrors ? BACKED_UP + 1 : 0 },
      }),
    };
    // The number in a simulated guest's name is its vmid, which must be the same at both sites. The standby site
    // assigns vmids from 100 upwards, so mirrored guests are numbered that way too.
    return [`${isMachine ? "m" : "s"}${has.sites && !isMirrored ? 500 : 100 + i}`, guest] as const;
  });
  const group = { restricted: random.chance(0.3), nofailback: random.chance(0.3), by_label: random.chance(0.4) };
  return {
    cluster: {
      ...randomTimings(random, has),
      qdevice: random.chance(sites.some(({ length }) => length % 2 === 0) ? 0.75 : 0.1),
      transfer_network: random.chance(0.7),
      api_latency_ms: has.apiLatency ? random.pick([2, 10, 40]) : 0,
      ...(has.sites && { protection: true, standby_copies: random.pick([1, 2, 2]) }),
    },
    nodes,
    ...(has.sites && { hasSites: true }),
    racks: Object.fromEntries(has.rules ? nodes.map((node) => [node, random.pick(["a", "b", "c"])]) : []),
    neverJoined: has.neverJoined ? ["absent1", "absent2"].slice(random.int(0, 1)) : [],
    services: Object.fromEntries(guests),
    groups: has.groups ? { g1: { nodes: priorities(random, sites), ...group } } : {},
    rules: has.rules
      ? randomRules(
          random,
          sites,
          guests.map(([name]) => name),
        )
      : [],
    policy: {
      on_shutdown: random.pick(["conditional", "conditional", "freeze", "failover", "migrate"]),
      ...(has.scheduler && randomScheduler(random)),
    },
  };
}

function randomTimings(random: Random, has: Features) {
  const { tokenMilliseconds, ha } = FAST_FAILOVER;
  if (has.fastProfile) return { token_milliseconds: tokenMilliseconds, watchdog_seconds: ha.watchdogTimeoutSeconds };
  if (!has.otherTimings) return {};
  return { token_milliseconds: random.pick([1000, 3000, 5000]), watchdog_seconds: random.pick([5, 10, 15, 30]) };
}

function randomGuest(random: Random, has: Features) {
  const failure = random.pick([
    { start_hangs: true },
    { start_failures: random.int(1, 8) },
    { move_failures: random.int(1, 3) },
    { cannot_stop: true },
  ]);
  const model = { start_failures: 0, move_failures: 0, cannot_stop: false, ...failure };
  return {
    want: random.chance(0.95) ? "started" : "stopped",
    ...(has.failingGuests && { max_restart: random.int(0, 3), max_relocate: random.int(0, 3) }),
    ...(has.failingGuests && random.chance(0.6) && { failure_model: model }),
    ...(has.groups && random.chance(0.7) && { group: "g1", failback: random.chance(0.8) }),
    ...(has.withoutHa && random.chance(0.7) && { run_strategy: random.pick(["Always", "Always", "Manual"]) }),
    ...(random.chance(0.3) && { priority: random.int(-1, 2), start_order: random.int(1, 3) }),
  };
}

function randomDisks(random: Random, has: Features, others: readonly string[], isMachine: boolean) {
  // To test failovers to old data, sometimes make all the guest's ReplicationJobs daily, so that no copy is recent.
  const schedules = has.dailyJobs || random.chance(0.2) ? SCHEDULES.slice(-1) : SCHEDULES;
  const job = () => randomJob(random, has.sync && isMachine, schedules);
  const jobs = random.some(others, 0.85).slice(0, 3);
  return {
    volumes: random.pick([1, 1, 2]),
    writes_every: random.pick([1, 1, 1, 1, 1, 7, 1000]),
    ...(isMachine && { machine: true, hot_plug: random.chance(0.7) }),
    ...(isMachine && random.chance(0.15) && { migration_policy: random.pick(["LiveOnly", "Restart"]) }),
    ...(has.ageLimits && random.chance(0.7) && { max_data_age: random.pick([10, 20, 45, 90]) }),
    ...(random.chance(0.25) && { prefers_availability: true }),
    ...(random.chance(0.15)
      ? { policy: { count: random.int(1, 2), ...job(), ...(has.ageLimits && { max_data_age: random.pick([20, 90]) }) } }
      : { jobs: Object.fromEntries(jobs.map((target) => [target, job()])) }),
  };
}

const SCHEDULES = [
  { interval: 10 },
  { interval: 20 },
  { schedule: "*/1" },
  { schedule: "daily" },
  { schedule: "daily" },
];

export function randomJob(random: Random, isSync: boolean, schedules = SCHEDULES): ScenarioJob {
  return { ...random.pick(schedules), ...(isSync && { synchronous: random.chance(0.25) ? "Pause" : "Continue" }) };
}

/** Random priorities for a random subset of hosts, with at least one of each site. */
function priorities(random: Random, sites: readonly string[][]): Record<string, number> {
  const members = sites.flatMap((nodes) => [random.pick(nodes), ...random.some(nodes, 0.6)]);
  return Object.fromEntries(members.map((node) => [node, random.int(0, 2)]));
}

function randomRules(random: Random, sites: readonly string[][], guests: readonly string[]): Plan["rules"] {
  const rules = [
    { kind: random.pick(["keep-together", "keep-apart"]) },
    { kind: "prefer-nodes", nodes: priorities(random, sites), strict: random.chance(0.4) },
    { kind: "spread", over: random.pick(["node", "rack"]), max_skew: 1 },
  ];
  return random
    .some(rules, 0.6)
    .map((rule, i) => ({ ...rule, id: `r${i + 1}`, services: random.some(guests, 0.7), by_label: random.chance(0.4) }))
    .filter(({ kind, services }) => services.length > (kind === "prefer-nodes" ? 0 : 1));
}

function randomScheduler(random: Random) {
  const rebalance = { method: random.pick(["bruteforce", "topsis"]), threshold: 0.2, hold_rounds: 2, margin: 0.1 };
  return {
    scheduler: random.pick(["static", "dynamic"]),
    place_on_start: random.chance(0.5),
    ...(random.chance(0.5) && { auto_rebalance: rebalance }),
  };
}
