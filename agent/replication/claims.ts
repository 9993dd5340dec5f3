import type { Clock } from "../../lib/clock.ts";

/** Whoever waits for a claim asks again at least every second. After so long without a question, it has given up. */
const WAITS_FOR_MS = 5_000;
/** No node has this name. */
const ALONE = "*";

/**
 * Who works on the volumes of each guest on this node. A claim holds until the returned function is called. Undefined means that the volumes are in
 * use, and the caller must ask again.
 */
export class Claims {
  readonly #clock: Clock;
  readonly #isBarred: (guest: string) => boolean;
  /** By guest: the targets of its runs, or `ALONE`. */
  readonly #holders = new Map<string, Set<string>>();
  /** By guest, on the clock's elapsedMs. */
  readonly #wantedUntil = new Map<string, number>();

  /** @param isBarred no run of the guest may begin */
  constructor(clock: Clock, isBarred: (guest: string) => boolean = () => false) {
    this.#isBarred = isBarred;
    this.#clock = clock;
  }

  /** For a run. Runs to other targets may go on beside it. */
  shared(guest: string, target: string): (() => void) | undefined {
    const holders = this.#holders.get(guest);
    if (holders?.has(ALONE) === true || holders?.has(target) === true) return undefined;
    if (this.#isBarred(guest) || this.#clock.elapsedMs() < (this.#wantedUntil.get(guest) ?? 0)) return undefined;
    return this.#take(guest, target);
  }

  /** For a move, a removal or a promotion. While it is refused, no new run begins: runs that overlap would keep it out for ever. */
  exclusive(guest: string): (() => void) | undefined {
    if (!this.#holders.has(guest)) return this.#take(guest, ALONE);
    this.#wantedUntil.set(guest, this.#clock.elapsedMs() + WAITS_FOR_MS);
    return undefined;
  }

  #take(guest: string, holder: string): () => void {
    const holders = this.#holders.get(guest) ?? new Set();
    this.#holders.set(guest, holders.add(holder));
    this.#wantedUntil.delete(guest);
    return () => {
      holders.delete(holder);
      if (holders.size === 0) this.#holders.delete(guest);
    };
  }
}
