/**
 * An iterable set that does not keep its members alive. For process-wide registries: the simulator drops processes
 * without stopping their parts.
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
