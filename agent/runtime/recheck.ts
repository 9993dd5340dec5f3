import type { Clock } from "../../lib/clock.ts";

/** Schedules checks of the host: immediately when the desired state changes, and otherwise at a fixed interval. */
export class Recheck {
  readonly #clock: Clock;
  readonly #everyMs: number;
  #found: { readonly what: string; readonly at: number } | undefined;

  constructor(clock: Clock, everyMs: number) {
    this.#clock = clock;
    this.#everyMs = everyMs;
  }

  /** Whether to check the host again. @param what a fingerprint of the desired state; a change makes a check due */
  isDue(what: string): boolean {
    return this.#found?.what !== what || this.#clock.elapsedMs() - this.#found.at >= this.#everyMs;
  }

  /** Records that the host matched the desired state. @param what the value passed to `isDue` before the check */
  confirm(what: string): void {
    this.#found = { what, at: this.#clock.elapsedMs() };
  }

  /** Makes the next check due immediately. */
  forget(): void {
    this.#found = undefined;
  }
}
