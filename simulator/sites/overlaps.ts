/** Measures test coverage: how often two operations, such as a backup and a migration, were pending for one guest. */
import { HA_RESOURCES } from "../../crds/index.ts";
import type { StoreWrite } from "../api/memory-api.ts";
import { NAMESPACE } from "../cluster-objects.ts";
import type { OperationKind } from "../protection/activity.ts";
import type { World } from "../world.ts";
import { openPromotions, type Sites } from "./sites.ts";

/** The kinds of guest operation. The simulator counts how often two are in progress for the same guest at once. */
export const OPERATIONS = [
  "Start",
  "Stop",
  "Failover",
  "Replication",
  "Mirror",
  "Migration",
  "Promotion",
  "Snapshot",
  "SnapshotRestore",
  "Clone",
  "Backup",
  "Restore",
  "Drill",
  "VolumeChange",
  "VolumeMove",
] as const;
export type Operation = (typeof OPERATIONS)[number];
export type Pair = `${Operation}+${Operation}`;
export type PairCounts = Partial<Record<Pair, number>>;

/** The pairs of operations that cannot be in progress for one guest at once, with the reason. */
const EXCLUDED: Partial<Record<Pair, string>> = {
  "Start+Stop": "a guest has one command at a time",
  "Mirror+VolumeMove": "a mirrored guest is refused",
  "Promotion+VolumeMove": "a mirrored guest is refused",
};

/** The pairs of operations, such as "Migration+Backup", that can be in progress for one guest at once. */
export const PAIRS = pairsOf(OPERATIONS).filter((pair) => !(pair in EXCLUDED));

const ACTIVITIES: Readonly<Record<OperationKind, Operation>> = {
  start: "Start",
  stop: "Stop",
  replication: "Replication",
  mirror: "Mirror",
  migration: "Migration",
  snapshot: "Snapshot",
  "snapshot-restore": "SnapshotRestore",
  clone: "Clone",
  backup: "Backup",
  "backup-restore": "Restore",
  drill: "Drill",
  "volume-change": "VolumeChange",
  "volume-move": "VolumeMove",
};

/** How often overlapping operations are sampled between API writes. Shorter disk transfers may be missed. */
const SAMPLE_MS = 200;

export class Overlaps {
  readonly counts: PairCounts = {};
  readonly #sites: Sites;
  /** The pairs of operations that currently overlap, by guest. */
  readonly #current = new Map<string, readonly Pair[]>();
  #sampledAt = 0;

  constructor(sites: Sites) {
    this.#sites = sites;
  }

  afterEvent(): void {
    if (this.#sites.time.now - this.#sampledAt >= SAMPLE_MS) this.#sample();
  }

  /**
   * Called after each write to the simulated API. Counts the pairs of operations, such as a backup and a migration,
   * that are pending for one guest at once. Periodic sampling alone would miss brief overlaps.
   */
  written({ type }: StoreWrite): void {
    if (type.kind !== "Lease") this.#sample();
  }

  #sample(): void {
    const { scenario, clusters, time } = this.#sites;
    this.#sampledAt = time.now;
    for (const guest of Object.keys(scenario.services)) {
      const active = [...clusters.values()].flatMap((cluster) => operationsAt(cluster, guest));
      const pairs = pairsOf(OPERATIONS.filter((operation) => active.includes(operation)));
      for (const pair of pairs) if (!this.#current.get(guest)?.includes(pair)) addCounts(this.counts, { [pair]: 1 });
      this.#current.set(guest, pairs);
    }
  }
}

function operationsAt(cluster: World, guest: string): Operation[] {
  const active = cluster.activity.of(guest).map((kind) => ACTIVITIES[kind]);
  const { state } = cluster.api.peek(HA_RESOURCES, { namespace: NAMESPACE, name: guest })?.status ?? {};
  if (state === "Fence" || state === "Recovery") active.push("Failover");
  if (openPromotions(cluster).some(({ spec }) => spec.guestNames?.includes(guest))) active.push("Promotion");
  return active;
}

function pairsOf(operations: readonly Operation[]): Pair[] {
  return operations.flatMap((one, i) => operations.slice(i + 1).map((other): Pair => `${one}+${other}`));
}

export function addCounts(sum: Record<string, number>, counts: Readonly<Record<string, number>>): void {
  for (const [key, count] of Object.entries(counts)) sum[key] = (sum[key] ?? 0) + count;
}

/** Renders how often each pair of operations overlapped, and lists the pairs that never did. */
export function overlapTable(counts: PairCounts): string {
  const cell = (text: string | number) => `${text}`.padStart(6);
  const count = (pair: Pair) => counts[pair] ?? (pair in EXCLUDED ? "-" : 0);
  const rows = OPERATIONS.map((row, i) => {
    const cells = OPERATIONS.slice(0, i).map((column) => cell(count(`${column}+${row}`)));
    return `${`${i + 1}`.padStart(2)} ${row.padEnd(16)}${cells.join("")}`.trimEnd();
  });
  const unseen = PAIRS.filter((pair) => counts[pair] === undefined);
  return [
    `${"overlaps".padEnd(19)}${OPERATIONS.slice(1)
      .map((_, i) => cell(i + 1))
      .join("")}`,
    ...rows,
    ...Object.entries(EXCLUDED).map(([pair, reason]) => `${pair} cannot overlap: ${reason}`),
    unseen.length === 0 ? `all ${PAIRS.length} other pairs overlapped` : `never overlapped: ${unseen.join(", ")}`,
    "",
  ].join("\n");
}
