/** One mutex per key. Waiters acquire it in order of arrival. */
export class KeyedMutex {
  readonly #last = new Map<string, Promise<void>>();

  isTaken(id: string): boolean {
    return this.#last.has(id);
  }

  async run<T>(id: string, work: () => Promise<T>): Promise<T> {
    const end = await this.take(id);
    try {
      return await work();
    } finally {
      end();
    }
  }

  /** Acquires the mutex, and returns the function that releases it. */
  async take(id: string): Promise<() => void> {
    const before = this.#last.get(id);
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#last.set(id, promise);
    await before;
    return () => {
      if (this.#last.get(id) === promise) this.#last.delete(id);
      resolve();
    };
  }
}
