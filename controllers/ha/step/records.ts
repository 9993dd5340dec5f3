/**
 * A copy-on-write map of the CRM's per-guest state. One `crmStep` call changes few guests, so the others are neither
 * copied nor sorted again.
 */
import { named } from "../../../lib/named.ts";
import type { CrmState, GuestRecord } from "./types.ts";

type Guests = CrmState["guests"];

/** Caches the sorted guest names between calls of `crmStep`. */
const sortedIds = new WeakMap<Guests, readonly string[]>();

export class Records {
  readonly #before: Guests;
  /** Guest -> its new state, if this `crmStep` call changed it. `undefined`: the CRM has stopped tracking it. */
  readonly #changed = new Map<string, GuestRecord | undefined>();
  #ids: readonly string[];
  #added: string[] = [];

  constructor(before: Guests) {
    this.#before = before;
    this.#ids = sortedIds.get(before) ?? Object.keys(before).sort();
  }

  /** The names of the guests that the CRM tracks, sorted. */
  get ids(): readonly string[] {
    if (this.#added.length > 0) {
      this.#ids = [...this.#ids, ...this.#added].sort();
      this.#added = [];
    }
    return this.#ids;
  }

  get(id: string): GuestRecord | undefined {
    if (this.#changed.size > 0) {
      const changed = this.#changed.get(id);
      if (changed !== undefined || this.#changed.has(id)) return changed;
    }
    return named(this.#before, id);
  }

  /** Replaces the state of a known guest. Use `add` for a new one. */
  set(id: string, record: GuestRecord): void {
    this.#changed.set(id, record);
  }

  add(id: string, record: GuestRecord): void {
    this.set(id, record);
    this.#added.push(id);
  }

  drop(id: string): void {
    this.#changed.set(id, undefined);
    this.#ids = this.ids.filter((other) => other !== id);
  }

  /** The guests that were added or changed, with their new state, sorted by name. */
  changed(): [string, GuestRecord][] {
    const list: [string, GuestRecord][] = [];
    for (const [id, record] of this.#changed)
      if (record !== undefined && record !== named(this.#before, id)) list.push([id, record]);
    return list.sort(([a], [b]) => (a < b ? -1 : a > b ? 1 : 0));
  }

  /** All guests' states with the changes applied. Returns the original object if nothing changed. */
  after(): Guests {
    if (this.#changed.size === 0) return this.#before;
    const after: Record<string, GuestRecord> = { ...this.#before };
    for (const [id, record] of this.#changed) {
      if (record === undefined) delete after[id];
      else after[id] = record;
    }
    sortedIds.set(after, this.ids);
    return after;
  }
}
