/**
 * The last listing of each dataset with its snapshots, for the next step of the same run. A change by this agent drops
 * the listing, or is applied to it. Changes by others are not seen, so the first step of a run always queries ZFS.
 */
import type { Clock } from "../../../lib/clock.ts";
import type { Properties } from "./zfs-properties.ts";

/** By the full names of a dataset and of what is directly below it. */
export type Listing = Map<string, Properties>;

/** Without `listing`, the query is under way. */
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

  /** Keeps the result for each dataset that no change touches during the query. */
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
   * @param names of the datasets, snapshots or bookmarks that the work changes
   * @param apply its effect on a listing from before it. Absent: the listing is dropped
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

/** @param value absent: the property is removed */
export function editListing(listing: Listing, name: string, property: string, value?: string): void {
  const properties = listing.get(name);
  if (properties === undefined) return;
  listing.set(name, new Map(properties).set(property, { value: value ?? "-", local: value !== undefined }));
}
