import type { Host } from "../../host/index.ts";
import { KeyedMutex } from "../../runtime/index.ts";
import type { SnapshotRef } from "../../storage/drivers/index.ts";

/**
 * A per-guest mutex for creating, labelling and pruning snapshots on the source. Jobs still send in parallel, but all
 * see the snapshots in one order, so any two copies keep a common one. The holder never waits for a target.
 */
export class SnapshotMutex {
  static readonly #all = new WeakMap<Host, Map<number, SnapshotMutex>>();
  readonly #inUse = new Set<readonly SnapshotRef[]>();
  readonly #mutex = new KeyedMutex();

  static of(host: Host, vmid: number): SnapshotMutex {
    const ofHost = SnapshotMutex.#all.getOrInsertComputed(host, () => new Map());
    return ofHost.getOrInsertComputed(vmid, () => new SnapshotMutex());
  }

  take<T>(work: () => Promise<T>): Promise<T> {
    return this.#mutex.run("source", work);
  }

  /** Protects snapshots that are about to be sent from pruning. @returns a function that ends the protection */
  use(snapshots: readonly SnapshotRef[]): () => void {
    this.#inUse.add(snapshots);
    return () => this.#inUse.delete(snapshots);
  }

  /** The given snapshots, except those that a replication run has reserved for sending. */
  unused(snapshots: readonly SnapshotRef[]): SnapshotRef[] {
    const used = new Set([...this.#inUse].flat().map(({ id }) => id));
    return snapshots.filter(({ id }) => !used.has(id));
  }
}
