/**
 * Corrects the timestamps of replicated copies for clock skew. They come from the source host's clock, and if that is
 * ahead of the controller's, a copy looks fresher than it is. A correction only ever makes a copy older.
 */
import { type DiskInventory, type DiskReport, isAgentOf, isInFuture, nodeOfLease } from "../../crds/index.ts";
import { leaseHolder, rfc3339 } from "../../lib/kube/index.ts";
import { type Moment, wallAt } from "../runtime/index.ts";
import type { ClusterObjects } from "./objects.ts";
import type { Milliseconds } from "./step/index.ts";

type Now = Pick<Moment, "elapsedMs" | "wallMs">;
type Objects = Pick<ClusterObjects, "guests" | "inventories" | "leases">;

/** Snapshot timestamps are rounded to seconds, so clock skew below this is not corrected. */
const TOLERATED_MS = 2_000;

export class CopyTimes {
  /** By node: its Lease's last `renewTime`, and the least offset of its wall clock from the local monotonic clock. */
  readonly #clocks = new Map<string, { readonly renewTime: string; readonly offsetMs: number }>();
  /**
   * For each replicated snapshot: its timestamp, and the latest local monotonic time at which it can have been taken.
   */
  #stamps = new Map<string, { readonly stampMs: number; readonly at: Milliseconds }>();
  #inventories: Objects["inventories"] | undefined;

  observe({ guests, inventories, leases }: Objects, now: Now): void {
    for (const lease of leases) {
      const [node, renewTime] = [nodeOfLease(lease.metadata.name), lease.spec?.renewTime];
      if (!node || !renewTime || this.#clocks.get(node)?.renewTime === renewTime) continue;
      if (isAgentOf(node, leaseHolder(lease)))
        this.#clocks.set(node, { renewTime, offsetMs: Date.parse(renewTime) - now.elapsedMs });
    }
    if (inventories === this.#inventories) return;
    this.#inventories = inventories;
    const sources = new Map(guests.map(({ status }) => [status?.vmid, status?.lastNodeName]));
    const before = this.#stamps;
    this.#stamps = new Map();
    for (const disk of inventories.flatMap(({ status }) => status?.disks ?? [])) {
      const stamp = before.get(keyOf(disk)) ?? this.#date(disk, sources.get(disk.vmid) ?? "", now);
      if (stamp !== undefined) this.#stamps.set(keyOf(disk), stamp);
    }
  }

  /** The DiskInventories, with each copy's `dataTime` moved back if its source host's clock was ahead. */
  corrected(objects: Objects, now: Now): readonly DiskInventory[] {
    this.observe(objects, now);
    const times = new Map<string, string>();
    for (const [key, { stampMs, at }] of this.#stamps)
      if (stampMs - wallAt(now, at) > TOLERATED_MS) times.set(key, rfc3339(wallAt(now, at)));
    if (times.size === 0) return objects.inventories;
    return objects.inventories.map((inventory) => {
      const disks = inventory.status?.disks?.map((disk) => {
        const dataTime = times.get(keyOf(disk));
        return dataTime === undefined ? disk : { ...disk, dataTime };
      });
      return disks === undefined ? inventory : { ...inventory, status: { ...inventory.status, disks } };
    });
  }

  /** Converts a copy's `dataTime` to this process's monotonic clock. Undefined if absent or far in the future. */
  #date({ dataTime }: DiskReport, source: string, { elapsedMs, wallMs }: Now) {
    const offsetMs = Math.max(this.#clocks.get(source)?.offsetMs ?? -Infinity, wallMs - elapsedMs);
    if (dataTime === undefined || isInFuture(dataTime, elapsedMs + offsetMs)) return undefined;
    const stampMs = Date.parse(dataTime);
    return { stampMs, at: Math.min(stampMs - offsetMs, elapsedMs) };
  }
}

function keyOf({ vmid, run, sequence, dataTime }: DiskReport): string {
  return `${vmid} ${run} ${sequence} ${dataTime}`;
}
