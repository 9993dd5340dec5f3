import type { UsageHistory, UsageRange, UsageValues } from "../../../controllers/relay/index.ts";

const VALUES = 6;
/** The numbers that the ring buffer stores per time step: the step's index, then a sum and a count per metric. */
const SLOT = 1 + 2 * VALUES;
/** The longest gap between two usage samples that is filled with the later sample's values. */
const MAX_SPAN_MS = 60_000;

/** A ring buffer of averages over fixed time steps. */
class Ring {
  readonly #stepMs: number;
  readonly #length: number;
  readonly #slots: Float64Array;

  constructor(stepMs: number, length: number) {
    this.#stepMs = stepMs;
    this.#length = length;
    this.#slots = new Float64Array(length * SLOT).fill(Number.NaN);
  }

  add(fromMs: number, toMs: number, values: UsageValues): void {
    const last = this.#stepAt(toMs);
    const first = toMs - fromMs > MAX_SPAN_MS ? last : Math.min(last, this.#stepAt(fromMs) + 1);
    for (let step = first; step <= last; step++) {
      const slot = this.#slot(step);
      if (slot[0] !== step) slot.fill(0)[0] = step;
      for (const [i, value] of values.entries()) {
        if (value === null) continue;
        slot[1 + i] = (slot[1 + i] ?? 0) + value;
        slot[1 + VALUES + i] = (slot[1 + VALUES + i] ?? 0) + 1;
      }
    }
  }

  read(nowMs: number): UsageHistory {
    const last = this.#stepAt(nowMs);
    const points: [number, ...UsageValues][] = [];
    for (let step = Math.max(0, last - this.#length + 1); step <= last; step++) {
      const slot = this.#slot(step);
      if (slot[0] !== step) continue;
      const mean = (i: number) => {
        const count = slot[1 + VALUES + i];
        return count ? Math.round((slot[1 + i] ?? 0) / count) : null;
      };
      const ageSeconds = Math.max(0, Math.round((nowMs - step * this.#stepMs) / 1000));
      points.push([ageSeconds, mean(0), mean(1), mean(2), mean(3), mean(4), mean(5)]);
    }
    return { stepSeconds: this.#stepMs / 1000, points };
  }

  /** The index of the time step nearest to `ms`. Not rounded down, because a sample may arrive slightly early. */
  #stepAt(ms: number): number {
    return Math.round(ms / this.#stepMs);
  }

  #slot(step: number): Float64Array {
    const at = (step % this.#length) * SLOT;
    return this.#slots.subarray(at, at + SLOT);
  }
}

/** The resource usage of one host or guest over the last hour and day, in 66 KiB. Times are `Clock.elapsedMs`. */
export class History {
  readonly #rings: Readonly<Record<UsageRange, Ring>> = { Hour: new Ring(10_000, 361), Day: new Ring(300_000, 289) };

  add(fromMs: number, toMs: number, values: UsageValues): void {
    for (const ring of Object.values(this.#rings)) ring.add(fromMs, toMs, values);
  }

  read(range: UsageRange, nowMs: number): UsageHistory {
    return this.#rings[range].read(nowMs);
  }
}
