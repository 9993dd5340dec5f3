import type { Clock } from "../../lib/clock.ts";

/** The capacity of the token bucket, in seconds at the full rate. */
const BURST_SECONDS = 0.25;

/** A rate limit. A stream awaits `take` before each chunk. */
export type Limit = Pick<RateLimit, "take">;

/**
 * A token bucket. `take` resolves when this many bytes may pass. Over any ten seconds, the real rate is within 5 % of
 * the limit. An amount larger than the bucket passes, and the next call waits for it (the bucket goes below zero).
 */
export class RateLimit {
  readonly #clock: Clock;
  readonly #bytesPerMs: number;
  readonly #burst: number;
  #tokens: number;
  #filledAtMs: number;

  constructor(bytesPerSecond: number, clock: Clock) {
    this.#clock = clock;
    this.#bytesPerMs = bytesPerSecond / 1000;
    this.#burst = bytesPerSecond * BURST_SECONDS;
    this.#tokens = 0;
    this.#filledAtMs = clock.elapsedMs();
  }

  async take(bytes: number, signal?: AbortSignal): Promise<void> {
    this.#fill();
    const owedMs = -this.#tokens / this.#bytesPerMs;
    // Debit the token bucket before sleeping, so that concurrent callers also wait for these bytes.
    this.#tokens -= bytes;
    // Sleep at least 10 ms, the clock's resolution.
    if (owedMs > 0) await this.#clock.sleep(Math.max(10, Math.ceil(owedMs)), signal);
  }

  #fill(): void {
    const now = this.#clock.elapsedMs();
    this.#tokens = Math.min(this.#burst, this.#tokens + (now - this.#filledAtMs) * this.#bytesPerMs);
    this.#filledAtMs = now;
  }
}
