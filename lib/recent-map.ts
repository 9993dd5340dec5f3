/** Far more than the guests or jobs of one host, so only the entries of deleted objects are evicted. */
export const MOST_RECENT = 4096;

/** A map that evicts its least recently used entry. For a host's caches by guest or job, which see no deletions. */
export class RecentMap<K, V> {
  readonly #entries = new Map<K, V>();
  readonly #onEvict: ((value: V) => void) | undefined;

  constructor(onEvict?: (value: V) => void) {
    this.#onEvict = onEvict;
  }

  has(key: K): boolean {
    return this.#entries.has(key);
  }

  get(key: K): V | undefined {
    const value = this.#entries.get(key);
    if (this.#entries.delete(key)) this.#entries.set(key, value as V);
    return value;
  }

  set(key: K, value: V): void {
    this.#entries.delete(key);
    this.#entries.set(key, value);
    if (this.#entries.size <= MOST_RECENT) return;
    const [oldest, evicted] = this.#entries.entries().next().value as [K, V];
    this.#entries.delete(oldest);
    this.#onEvict?.(evicted);
  }

  delete(key: K): void {
    this.#entries.delete(key);
  }
}
