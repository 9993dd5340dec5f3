import { formatKey } from "../lib/kube/index.ts";
import type { StoreWrite } from "./api/memory-api.ts";

/** Limit on API writes at one virtual instant. 32 hosts that start together make about 250. */
const MOST_WRITES = 1_000;
/** Added to `MOST_WRITES` per guest. Creating a guest takes about 6 API writes at once, more with ReplicationJobs. */
const WRITES_PER_GUEST = 20;

/**
 * Detects simulated processes that react to each other's API writes forever, by counting the writes at one virtual
 * instant. Such a loop would hang the simulation, because virtual time advances only when all processes are idle.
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
   * @returns the kind and key of the most written object if this write reaches the livelock limit, otherwise undefined
   */
  written({ type, before, after }: StoreWrite, now: number): string | undefined {
    if (now !== this.#moment) {
      this.#moment = now;
      this.#writes = 0;
      this.#perObject.clear();
    }
    this.#writes += 1;
    // Counting writes per object is slow, so begin only when their total suggests a livelock.
    if (this.#writes <= this.#limit / 2) return undefined;
    const { metadata } = (after ?? before) as NonNullable<typeof after>;
    const object = `${type.kind} ${formatKey(metadata)}`;
    this.#perObject.set(object, (this.#perObject.get(object) ?? 0) + 1);
    if (this.#writes !== this.#limit) return undefined;
    return [...this.#perObject].reduce((most, each) => (each[1] > most[1] ? each : most))[0];
  }
}
