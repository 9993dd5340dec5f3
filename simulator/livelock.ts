import { formatKey } from "../lib/kube/index.ts";
import type { StoreWrite } from "./api/memory-api.ts";

/** Limit on API writes at one virtual instant. 32 hosts that start together make about 250. */
const MOST_WRITES = 1_000;
/** Raises the livelock limit for each guest. Creating one takes about 6 API writes at one instant, more with jobs. */
const WRITES_PER_GUEST = 20;

/**
 * Finds processes that react to each other's writes for ever. Virtual time moves only when no process has anything left
 * to do, so it would stand still. The sign of it is the number of writes at one moment.
 */
export class Livelock {
  #moment = 0;
  #writes = 0;
  readonly #perObject = new Map<string, number>();
  readonly #limit: number;

  constructor(guests: number) {
    this.#limit = MOST_WRITES + WRITES_PER_GUEST * guests;
  }

  /**
   * Counts an API write.
   * @param now virtual milliseconds
   * @returns the most written object, only for the write that reaches the limit for one instant
   */
  written({ type, before, after }: StoreWrite, now: number): string | undefined {
    if (now !== this.#moment) {
      this.#moment = now;
      this.#writes = 0;
      this.#perObject.clear();
    }
    this.#writes += 1;
    // To keep normal writes cheap, count per object only once half the livelock limit is reached.
    if (this.#writes <= this.#limit / 2) return undefined;
    const { metadata } = (after ?? before) as NonNullable<typeof after>;
    const object = `${type.kind} ${formatKey(metadata)}`;
    this.#perObject.set(object, (this.#perObject.get(object) ?? 0) + 1);
    if (this.#writes !== this.#limit) return undefined;
    return [...this.#perObject].reduce((most, each) => (each[1] > most[1] ? each : most))[0];
  }
}
