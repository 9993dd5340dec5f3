/** Requests several operations for one guest so that they overlap. */

import type { Random } from "../random.ts";
import type { Op } from "../scenario.ts";
import { OPERATIONS, type Operation, PAIRS } from "../sites/overlaps.ts";
import { type Motif, type Step, want } from "./motif.ts";

/** How a scenario triggers an operation on a guest, such as a backup or a migration. */
interface Recipe {
  /** Steps that precede the guest operation: slowing its transfer so that others can overlap, or stopping the guest. */
  readonly before?: readonly Op[];
  readonly request: readonly Op[];
  /** Cleanup after the operation, such as restoring a link's speed or starting the guest again. */
  readonly ends?: readonly Op[];
  /** Seconds from the request until the operation is in progress. Defaults to 0. */
  readonly latency?: number;
}

/** Seconds between preparations, such as slowing a link, and the first of the overlapping operations on a guest. */
const LEAD = 6;

/** Long-running operations, which others are most likely to overlap. */
const TRANSFERS = ["Replication", "Mirror", "Mirror", "Migration", "Migration", "Backup"] as const;

const WHILE_STOPPED = { before: [want("stopped")], ends: [want("started")] };

function slowLink(node: string, seconds: number, more?: object) {
  return { before: [{ op: "transfer.link", node, seconds, ...more }], ends: [{ op: "transfer.link", node }] };
}

function slowStore(seconds: number) {
  return { before: [{ op: "store.reach", up: true, seconds }], ends: [{ op: "store.reach", up: true }] };
}

export function storageMove(random: Random): Op {
  const storage = random.pick(["fast", "fast", "fast", "zvols", "zvols", "tank"]);
  return { op: "volume.move", storage, ...(random.chance(0.4) && { name: random.pick(["disk1", "disk1", "disk2"]) }) };
}

/** A random name for a cloned or restored guest. The number in it is the vmid, which no initial guest has. */
function newGuest(random: Random): string {
  return `c${random.int(1000, 999_999)}`;
}

/** How to trigger each kind of operation on a guest. `seconds` is how long a slowed transfer takes. */
const RECIPES: Readonly<Record<Operation, (random: Random, seconds: number) => Recipe>> = {
  Start: () => ({ before: [want("stopped")], request: [want("started")] }),
  Stop: (random) => ({
    request: [random.pick([want("stopped"), want("stopped"), { op: "guest.shutdown" }])],
    ends: [want("started")],
  }),
  Failover: (random) => {
    const [op, field] = random.pick([
      ["node.power", "on"],
      ["node.power", "on"],
      ["node.network", "up"],
      ["node.ring", "up"],
    ] as const);
    const request = [{ op, node: "$host", [field]: false }];
    return { request, ends: [{ op, node: "$host", [field]: true }], latency: random.between(0, 25) };
  },
  Replication: (_, seconds) => ({ ...slowLink("$copy", seconds), request: [] }),
  Mirror: (_, seconds) => ({ ...slowLink("$receiver", seconds), request: [{ op: "mirror.run" }] }),
  Migration: (random, seconds) => {
    const target = random.pick(["$spare", "$spare", "$copy"]);
    const slow = random.chance(0.8) && slowLink(target, seconds, { only_full: target === "$spare" });
    return { ...slow, request: [{ op: "service.move", target, mode: random.pick(["live", "live", "restart"]) }] };
  },
  Promotion: (random) => ({ request: [{ op: "promote", site: "$standby", all: random.chance(0.6) }] }),
  Snapshot: (random) => ({ request: [{ op: "snapshot.take" }, ...random.some([{ op: "snapshot.delete" }], 0.15)] }),
  SnapshotRestore: (random) => ({ ...(random.chance(0.85) && WHILE_STOPPED), request: [{ op: "snapshot.restore" }] }),
  Clone: (random) => ({ request: [{ op: "guest.clone", as: newGuest(random) }] }),
  Backup: (random, seconds) => ({
    ...slowStore(seconds / 3),
    request: [{ op: "backup.take" }, ...random.some([{ op: "backup.delete" }], 0.1)],
  }),
  Restore: (random, seconds) => {
    const { before, ends } = slowStore(random.pick([1, seconds / 3]));
    if (random.chance(0.25)) return { before, ends, request: [{ op: "backup.restore", as: newGuest(random) }] };
    const request = [{ op: "backup.restore" }];
    return { before: [...before, ...WHILE_STOPPED.before], ends: [...ends, ...WHILE_STOPPED.ends], request };
  },
  Drill: (random) => ({
    request: [
      { op: "drill.run", site: random.pick(["$primary", "$primary", "$standby"]), from_backup: random.chance(0.4) },
    ],
  }),
  VolumeChange: (random) => ({
    request: [{ op: random.pick(["volume.add", "volume.add", "volume.grow", "volume.remove"]) }],
  }),
  VolumeMove: (random, seconds) => {
    const slow = slowLink("$copy", seconds, { only_full: random.chance(0.7) });
    return {
      ...slow,
      request: [storageMove(random)],
      ends: [...slow.ends, ...random.some([{ op: "volume.revert" }], 0.2)],
    };
  },
};

/** Generates two to four random operations on one guest, such as a backup and a migration, timed to overlap. */
export function overlapping(hasSites: boolean): Motif {
  const isPossible = (name: string) => hasSites || !/Mirror|Promotion/.test(name);
  return ({ random }) => {
    // The duration of a slowed transfer. 80 s exceeds both the allowed replication lag and the operations' timeouts.
    const seconds = random.pick([15, 25, 80]);
    const operations = random.pick(PAIRS.filter(isPossible)).split("+") as Operation[];
    const more = [...random.some([random.pick(TRANSFERS)], 0.6), ...random.some([random.pick(OPERATIONS)], 0.5)];
    const all = new Set([...(random.chance(0.5) ? operations : operations.toReversed()), ...more]);
    const recipes = [...all].filter(isPossible).map((name) => RECIPES[name](random, seconds));
    // Some operations' setup stops the guest. Omit that step if Stop itself is under test: it needs a running guest.
    const isKept = (op: Op) => !(operations.includes("Stop") && op.state === "stopped");
    const gap = random.pick([0, 0, random.between(0, 1), random.between(0, 3), random.between(0, seconds / 3)]);
    const latency = Math.max(...recipes.map(({ latency = 0 }) => latency));
    const end = LEAD + latency + gap + seconds;
    return recipes.flatMap(({ before = [], request, ends = [], latency: own = 0 }, i): Step[] => [
      [0, ...before.filter(isKept)],
      [LEAD + latency - own + (i === 1 ? gap : 0), ...request],
      [end, ...ends],
    ]);
  };
}
