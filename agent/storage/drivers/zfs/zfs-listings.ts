/**
 * Caches each dataset's `zfs get` result (listing) for reuse within a replication run. This agent's changes update or
 * invalidate the cache. Outside changes are not detected, so each replication run begins with a fresh query.
 */
import type { Clock } from "../../../../lib/clock.ts";
import type { Properties } from "./zfs-properties.ts";

/** The properties of a dataset and its snapshots, bookmarks and direct children, by full name. */
export type Listing = Map<string, Properties>;

/** A cache entry. `listing` is absent while its query is running. */
interface Entry {
  readonly sinceMs: number;
  listing?: Listing;
}

const RECENT_MS = 30_000;

export class ZfsListings {
  readonly #clock: Clock;
  readonly #entries = new Map<string, Entry>();
  readonly #changes = new Set<{ readonly datasets: readonly string[] | "All" }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  recent(dataset: string): ReadonlyMap<string, Properties> | undefined {
    const entry = this.#entries.get(dataset);
    const isRecent = entry !== undefined && this.#clock.elapsedMs() - entry.sinceMs < RECENT_MS;
    return isRecent && entry.listing?.has(dataset) && !this.#isChanging(dataset) ? entry.listing : undefined;
  }

  /** Runs a `zfs get` (`query`), and caches the result for each dataset that this agent did not change meanwhile. */
  async record(datasets: readonly string[], query: () => Promise<Listing>): Promise<Listing> {
    const sinceMs = this.#clock.elapsedMs();
    for (const [dataset, entry] of this.#entries) if (sinceMs - entry.sinceMs >= RECENT_MS) this.forget(dataset);
    const entries = new Map<string, Entry>(datasets.map((dataset) => [dataset, { sinceMs }]));
    for (const [dataset, entry] of entries) this.#entries.set(dataset, entry);
    const known = await query();
    for (const [name, properties] of known) {
      const entry = entries.get(name) ?? entries.get(name.replace(/[@#/][^@#/]*$/, ""));
      if (entry !== undefined) entry.listing = (entry.listing ?? new Map()).set(name, properties);
    }
    return known;
  }

  /**
   * Runs `work`, which changes the named datasets, snapshots or bookmarks, and updates their cached `zfs get` results.
   * @param apply makes the same change in a cached result. If absent, the cached result is dropped
   */
  async change(names: readonly string[] | "All", work: () => Promise<void>, apply?: (listing: Listing) => void) {
    const change = { datasets: names === "All" ? names : names.map((name) => name.replace(/[@#].*/, "")) };
    const touched = () => new Set(change.datasets === "All" ? this.#entries.keys() : change.datasets);
    const before = new Set([...touched()].map((dataset) => this.#entries.get(dataset)?.listing));
    let effect: typeof apply;
    this.#changes.add(change);
    try {
      await work();
      effect = apply;
    } finally {
      this.#changes.delete(change);
      for (const dataset of touched()) {
        const listing = this.#entries.get(dataset)?.listing;
        if (effect !== undefined && listing !== undefined && before.has(listing)) effect(listing);
        else this.forget(dataset);
      }
    }
  }

  forget(dataset: string): void {
    this.#entries.delete(dataset);
  }

  #isChanging(dataset: string): boolean {
    return [...this.#changes].some(({ datasets }) => datasets === "All" || datasets.includes(dataset));
  }
}

/** Sets a property in a cached listing, or clears it if `value` is absent. */
export function editListing(listing: Listing, name: string, property: string, value?: string): void {
  const properties = listing.get(name);
  if (properties === undefined) return;
  listing.set(name, new Map(properties).set(property, { value: value ?? "-", local: value !== undefined }));
}
