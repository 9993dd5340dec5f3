/**
 * Exhaustive crash testing. Each operation on a guest, such as a migration, is simulated once for each kind of crash
 * after each of its API writes and storage calls.
 */
import { Random } from "../random.ts";
import type { Op } from "../scenario.ts";
import { between, type Fault, power, type Step, want } from "./motif.ts";
import { FIRST_FAULT, type Plan, withHistory } from "./plan.ts";
import type { Player } from "./play.ts";

interface Operation {
  readonly request: Op;
  /** Preparations that run three seconds before the operation under test. */
  readonly before?: readonly Op[];
  /** The guest is stopped before the operation under test, and started afterwards. */
  readonly isStopped?: true;
  /** The guest has never run before the operation under test. */
  readonly isNew?: true;
  readonly synchronous?: "Continue" | "Pause";
  readonly hasSites?: true;
}

const SERVICE = "m100";

const move = (target: string, mode: string): Op => ({ op: "service.move", target, mode });

/** The operations to interrupt with crashes. Their guest runs on node a1, and is replicated to node a2. */
const ASYNCHRONOUS: Readonly<Record<string, Operation>> = {
  start: { request: want("started"), isStopped: true },
  "first-start": { request: want("started"), isNew: true },
  stop: { request: want("stopped") },
  "forced-stop": {
    request: { op: "guest.request", action: "Stop", force: true },
    before: [{ op: "guest.hang" }, want("stopped")],
  },
  "forced-restart": { request: { op: "guest.request", action: "Restart", force: true } },
  "cluster-shutdown": { request: { op: "cluster.shutdown", seconds: 60 } },
  renumbering: { request: { op: "node.renumber", node: "a1", address: "10.0.9.1" } },
  failover: { request: power("a1", false) },
  replication: { request: { op: "job.run", target: "a2" } },
  "job-removal": { request: { op: "job.delete", target: "a2" } },
  migration: { request: move("a2", "live") },
  relocation: { request: move("a2", "restart") },
  "slow-migration": {
    request: move("a2", "live"),
    before: [{ op: "migration.at", step: "memory", ops: [{ op: "transfer.link", node: "a2", seconds: 12 }] }],
  },
  "slow-relocation": {
    request: move("a2", "restart"),
    before: [{ op: "guest.set", stopTimeoutSeconds: 60 }, { op: "guest.hang" }],
  },
  "stopped-move": { request: move("a2", "restart"), isStopped: true },
  snapshot: { request: { op: "snapshot.take" } },
  rollback: { request: { op: "snapshot.restore" }, isStopped: true },
  clone: { request: { op: "guest.clone", as: "c1000" } },
  backup: { request: { op: "backup.take" } },
  restore: { request: { op: "backup.restore" }, isStopped: true },
  drill: { request: { op: "drill.run" } },
  "volume-add": { request: { op: "volume.add" } },
  "volume-grow": { request: { op: "volume.grow" } },
  "volume-removal": { request: { op: "volume.remove" } },
  "disk-removal": { request: { op: "leftovers.remove" }, before: [{ op: "volume.remove" }] },
  "volume-move": { request: { op: "volume.move", storage: "fast" } },
  mirror: { request: { op: "mirror.run" }, hasSites: true },
  promotion: { request: { op: "promote", site: "b" }, hasSites: true },
};

const WITH_SESSION = ["start", "stop", "failover", "relocation", "volume-add", "volume-grow", "volume-removal"];

function variants(prefix: string, names: readonly string[], change: Partial<Operation>): Record<string, Operation> {
  const chosen = Object.entries(ASYNCHRONOUS).filter(([name]) => names.includes(name));
  return Object.fromEntries(chosen.map(([name, operation]) => [`${prefix}-${name}`, { ...operation, ...change }]));
}

const OPERATIONS = {
  ...ASYNCHRONOUS,
  ...variants("sync", [...WITH_SESSION, "migration", "volume-move"], { synchronous: "Continue" }),
  ...variants("sync-pause", WITH_SESSION, { synchronous: "Pause" }),
  ...variants("sync-pause", ["volume-move"], { synchronous: "Pause", isStopped: true }),
};

interface Crash {
  readonly ops: readonly Op[];
  /** Steps at fixed times, after the operation has ended. */
  readonly later?: readonly Step[];
}

/** The guest runs on another host, all hosts lose power, and they boot into the restored etcd. */
function restoreAfterMove(site: object): Step[] {
  const [hosts, at] = [["a1", "a2", "a3"], FIRST_FAULT + 50];
  return [
    [at - 15, { ...move("$copy", "restart"), service: SERVICE }],
    [at, ...hosts.map((node) => power(node, false)), { op: "leader.crash", seconds: 6, standby: false, ...site }],
    [at + 2, { op: "store.restore", ...site }],
    [at + 4, ...hosts.map((node) => power(node, true))],
  ];
}

function crashesOf({ hasSites }: Operation): Record<string, Crash> {
  const of = (fault: Fault, seconds: number, ...nodes: string[]) => ({
    ops: nodes.map((node) => fault(node, false)),
    ends: nodes.map((node) => fault(node, true)),
    seconds,
  });
  const [agent, target] = [between("agent.kill", "agent.ensure"), hasSites ? "b1" : "a2"];
  const controllers = { op: "leader.crash", seconds: 2, standby: false };
  const site = hasSites ? { site: "a" } : {};
  return {
    "source-agent": of(agent, 2, "a1"),
    "target-agent": of(agent, 2, target),
    "source-lost": of(power, 35, "a1"),
    "target-lost": of(power, 35, target),
    "both-reset": of(power, 3, "a1", target),
    controllers: { ops: hasSites ? ["a", "b"].map((site) => ({ ...controllers, site })) : [controllers] },
    restored: { ops: [{ op: "store.backup", ...site }], later: restoreAfterMove(site) },
  };
}

function planOf(operation: Operation, { later = [], ...crash }: Partial<Crash> & { step?: number } = {}): Plan {
  const { request, before = [], isStopped, isNew, synchronous, hasSites } = operation;
  const daily = { schedule: "daily" };
  const jobs = { a2: { ...daily, ...(synchronous && { synchronous }) } };
  const guest = {
    node: "a1",
    machine: true,
    hot_plug: true,
    volumes: 2,
    jobs,
    ...(hasSites && { mirror: daily }),
    ...(isNew && { want: "stopped" }),
  };
  const steps: Step[] = [[FIRST_FAULT + 5, { op: "change.at", ...crash }, { ...request, service: SERVICE }], ...later];
  steps.push([FIRST_FAULT + 2, ...before.map((op) => ({ ...op, service: SERVICE }))]);
  if (isStopped)
    steps.push(
      [FIRST_FAULT, { ...want("stopped"), service: SERVICE }],
      [FIRST_FAULT + 20, { ...want("started"), service: SERVICE }],
    );
  const nodes = ["a1", "a2", "a3", ...(hasSites ? ["b1"] : [])];
  const plain = { racks: {}, neverJoined: [], groups: {}, rules: [], policy: {} };
  const setup = { ...plain, cluster: { transfer_network: true }, nodes, services: { [SERVICE]: guest } };
  return withHistory({ ...setup, ...(hasSites && { hasSites }) }, steps);
}

/**
 * One named scenario per operation, crash point and crash kind, shuffled so that a short search samples them evenly.
 */
export async function crashPlans(play: Player, seed: number, only = /./): Promise<[string, Plan][]> {
  const plans: [string, Plan][] = [];
  const random = new Random(seed);
  for (const [name, operation] of Object.entries(OPERATIONS).filter(([name]) => only.test(name))) {
    const { changes, violation } = await play(planOf(operation));
    if (violation) plans.push([name, planOf(operation)]);
    for (let step = 1; step <= changes; step += 1)
      for (const [kind, crash] of Object.entries(crashesOf(operation)))
        plans.splice(random.int(0, plans.length), 0, [
          `${name}-${step}-${kind}`,
          planOf(operation, { ...crash, step }),
        ]);
  }
  return plans;
}
