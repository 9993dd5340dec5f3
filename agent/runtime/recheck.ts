import type { Clock } from "../../lib/clock.ts";

/**
 * Decides when to check the host again: at once when the wanted state has changed, and only seldom when the host was
 * found to be right.
 */
export class Recheck {
  readonly #clock: Clock;
  readonly #everyMs: number;
  #found: { readonly what: string; readonly at: number } | undefined;

  constructor(clock: Clock, everyMs: number) {
    this.#clock = clock;
    this.#everyMs = everyMs;
  }

  /** @param what the wanted state, with everything that it depends on */
  isDue(what: string): boolean {
    return this.#found?.what !== what || this.#clock.elapsedMs() - this.#found.at >= this.#everyMs;
  }

  /** The host was found to be right. @param what the same value as in the call of `isDue` before the check */
  confirm(what: string): void {
    this.#found = { what, at: this.#clock.elapsedMs() };
  }

  /** The state of the host is unknown, so the next check is due at once. */
  forget(): void {
    this.#found = undefined;
  }
}
