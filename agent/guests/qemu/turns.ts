import type { GuestKey } from "../driver.ts";
import { guestId } from "../names.ts";

/** Lets one caller at a time work on a guest, in the order in which they came. */
export class Turns {
  readonly #last = new Map<string, Promise<void>>();

  isTaken(key: GuestKey): boolean {
    return this.#last.has(guestId(key));
  }

  /** Waits for the turn. @returns ends it */
  async take(key: GuestKey): Promise<() => void> {
    const id = guestId(key);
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
