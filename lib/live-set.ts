/**
 * An iterable set of weak references, for the global registries of watch caches and work queues. The cluster simulator
 * discards caches and queues without stopping them, so an ordinary Set would leak memory.
 */
export class LiveSet<T extends object> implements Iterable<T> {
  readonly #refs = new Set<WeakRef<T>>();
  readonly #refOf = new WeakMap<T, WeakRef<T>>();
  readonly #collected = new FinalizationRegistry<WeakRef<T>>((ref) => this.#refs.delete(ref));

  add(member: T): void {
    if (this.#refOf.has(member)) return;
    const ref = new WeakRef(member);
    this.#refs.add(ref);
    this.#refOf.set(member, ref);
    this.#collected.register(member, ref);
  }

  delete(member: T): void {
    const ref = this.#refOf.get(member);
    if (ref !== undefined) this.#refs.delete(ref);
    this.#refOf.delete(member);
  }

  *[Symbol.iterator](): Iterator<T> {
    for (const ref of this.#refs) {
      const member = ref.deref();
      if (member !== undefined) yield member;
    }
  }
}
