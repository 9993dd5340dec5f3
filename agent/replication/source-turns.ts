import type { Host } from "../host/index.ts";
import { KeyedMutex } from "../runtime/index.ts";
import type { VersionRef } from "../storage/index.ts";

/**
 * What the runs of one guest share on their source. They send at the same time, but take turns to make, mark and remove
 * versions. So each sees the versions of the others in one order, and any two copies keep a common one. A turn never
 * waits for a target.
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

  /** A run is going to send these versions. @returns what to call when it is over */
  use(versions: readonly VersionRef[]): () => void {
    this.#inUse.add(versions);
    return () => this.#inUse.delete(versions);
  }

  /** Those that no run is going to send. */
  unused(versions: readonly VersionRef[]): VersionRef[] {
    const used = new Set([...this.#inUse].flat().map(({ id }) => id));
    return versions.filter(({ id }) => !used.has(id));
  }
}
