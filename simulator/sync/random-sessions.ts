/** Short random worlds in which a guest changes while its synchronous target keeps the clones of an ended session. */
import { STEPS } from "../live/migrations.ts";
import type { Timed } from "../motif.ts";
import type { Random } from "../random.ts";
import { FIRST_FAULT, type World } from "../random-world.ts";
import type { Op } from "../scenario.ts";
import { randomMove } from "../storage-moves/random-storage-moves.ts";
import { syncFaults } from "./faults.ts";
import { SYNC_STEPS } from "./links.ts";

const [service, source, target, third] = ["m100", "node1", "node2", "node3"];
const power = (node: string, on: boolean): Op => ({ op: "node.power", node, on });
const link = (up: boolean): Op => ({ op: "transfer.link", node: target, up });
const want = (state: string): Op => ({ op: "service.want", state });
const ofTarget = (op: string): Op => ({ op, node: target });

/** Each with its end. */
const INTERRUPTIONS: readonly (readonly [Op, Op])[] = [
  [power(target, false), power(target, true)],
  [link(false), link(true)],
  [link(false), link(true)],
  [ofTarget("pool.fill"), ofTarget("pool.mend")],
  [ofTarget("agent.kill"), ofTarget("agent.ensure")],
];

export function randomSessionWorld(random: Random, defect?: string): World {
  const job = {
    ...random.pick([{ schedule: "daily" }, { interval: 10 }]),
    synchronous: random.chance(0.2) ? "Pause" : "Continue",
  };
  const history: Timed[] = [];
  let at = FIRST_FAULT - 5;
  const add = (ops: readonly Op[], least: number, most: number) => {
    for (const op of ops) {
      history.push({ at, op: { service, ...op } });
      at += random.int(least, most);
    }
  };
  const [begins, ends] = random.pick(INTERRUPTIONS);
  const picked = Array.from({ length: random.int(2, 4) }, () => randomChange(random, job));
  const restores = picked.flat().filter(({ op }) => op.endsWith(".restore"));
  // Without the recovery point of a restore, ordinary pruning would remove the last holder of the replaced data.
  const changes = picked.map((ops) => ops.filter(({ empty }) => !empty || restores.length === 0));
  for (const { op } of restores) add([{ op: op.replace("restore", "take") }], 5, 5);
  add([begins], 0, 10);
  // Then the clones have writes that the guest continues without.
  const losesSource = random.chance(0.25);
  if (losesSource) {
    add([power(source, false)], 25, 30);
    add([{ op: "pool.mend", node: source, empty: random.chance(0.7) }, power(source, true)], 0, 5);
  }
  const away = random.int(1, changes.length);
  add(changes.slice(0, away).flat(), 3, 12);
  if (random.chance(0.6)) add([randomFault(random)], 0, 0);
  // The next join would replace the clones within seconds.
  add([ends, ...random.some([move(random, target)], 0.5)], 0, 2);
  add([...changes.slice(away).flat(), ...random.some([power(source, false)], 0.2), want("started")], 3, 12);
  const jobs = { [target]: job, ...((losesSource || random.chance(0.5)) && { [third]: { schedule: "daily" } }) };
  const guest = { node: source, want: "started", machine: true, hot_plug: random.chance(0.7), volumes: 2, jobs };
  return {
    cluster: { token_milliseconds: 3000, watchdog_seconds: 10, qdevice: false, transfer_network: true },
    nodes: [source, target, third, ...(losesSource ? ["node4", "node5"] : [])],
    racks: {},
    neverJoined: [],
    services: { [service]: guest },
    groups: {},
    rules: [],
    policy: {},
    history,
    rest: 20,
    ...(defect !== undefined && { defect }),
  };
}

function move(random: Random, to: string): Op {
  return { op: "service.move", target: to, mode: random.pick(["live", "restart"]) };
}

function randomChange(random: Random, job: object): Op[] {
  const stopped = (...ops: Op[]) => [want("stopped"), ...ops, want("started")];
  const node = random.pick([source, target, third]);
  const newDisks = random.some([{ op: "pool.mend", node: source, empty: true }], 0.5);
  return random.pick([
    stopped(),
    stopped(),
    [want("stopped"), ...random.some([move(random, node)], 0.5)],
    [{ op: "guest.panic", node: source }],
    [move(random, node)],
    [move(random, third), move(random, source)],
    [{ op: random.pick(["volume.add", "volume.remove", "volume.grow"]) }],
    [random.pick([randomMove(random), { op: "volume.remove" }])],
    stopped({ op: random.pick(["snapshot.restore", "backup.restore"]) }),
    [{ op: "job.delete", target, keep: random.chance(0.5) }, ...random.some([{ op: "job.add", target, ...job }], 0.7)],
    [true, false].map((enable) => ({ op: "maintenance", node, enable })),
    [power(source, false), ...newDisks, { op: "delay" }, { op: "delay" }, power(source, true)],
  ]);
}

/** It waits for a step of a session or a live migration. */
function randomFault(random: Random): Op {
  const faults = Object.entries(syncFaults(service)).filter(([name]) => !/restored|applied again/.test(name));
  const likely = faults.filter(([name]) => /power|reset|agent dies/.test(name));
  const [, { ops, ends, seconds = 0 }] = random.pick(random.pick([faults, likely]));
  const when = random.pick([
    { op: "sync.at", step: random.pick(SYNC_STEPS) },
    { op: "sync.at", step: random.pick(["prepare", "promote"]) },
    { op: "migration.at", step: random.pick(STEPS) },
  ]);
  return { ...when, ops, ends: ends?.filter(({ op }) => op !== "repair"), seconds: random.int(1, seconds + 1) };
}
