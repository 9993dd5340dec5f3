import type { Host } from "../host/index.ts";
import { KeyedMutex } from "../runtime/index.ts";
import type { VersionRef } from "../storage/index.ts";

/**
 * A per-guest mutex for creating, marking and removing snapshots on the source. Runs still send in parallel, but all
 * see the snapshots in one order, so any two copies keep a common one. The holder never waits for a target.
 */
export class SourceTurns {
  static readonly #all = new WeakMap<Host, Map<number, SourceTurns>>();
  readonly #inUse = new Set<readonly VersionRef[]>();
  readonly #turns = new KeyedMutex();

  static of(host: Host, vmid: number): SourceTurns {
    const ofHost = SourceTurns.#all.get(host) ?? new Map<number, SourceTurns>();
    const turns = ofHost.get(vmid) ?? new SourceTurns();
    SourceTurns.#all.set(host, ofHost.set(vmid, turns));
    return turns;
  }

  take<T>(work: () => Promise<T>): Promise<T> {
    return this.#turns.run("source", work);
  }

  /** Protects snapshots that a run will send from removal. @returns a function that ends the protection */
  use(versions: readonly VersionRef[]): () => void {
    this.#inUse.add(versions);
    return () => this.#inUse.delete(versions);
  }

  /** Filters out the snapshots that a run is going to send. */
  unused(versions: readonly VersionRef[]): VersionRef[] {
    const used = new Set([...this.#inUse].flat().map(({ id }) => id));
    return versions.filter(({ id }) => !used.has(id));
  }
}
