/** Lets one caller at a time work on the thing with an id, in the order in which they came. */
export class Turns {
  readonly #last = new Map<string, Promise<void>>();

  isTaken(id: string): boolean {
    return this.#last.has(id);
  }

  /** Does the work in its turn. */
  async run<T>(id: string, work: () => Promise<T>): Promise<T> {
    const end = await this.take(id);
    try {
      return await work();
    } finally {
      end();
    }
  }

  /** Waits for the turn. @returns ends it */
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
