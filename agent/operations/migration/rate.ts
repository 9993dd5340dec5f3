/** The transfer rate of a live migration, from which its remaining time is estimated. Pure. */

export interface RateSample {
  readonly atMs: number;
  readonly bytes: number;
}

const SAMPLE_EVERY_MS = 900;
/** The rate is an average of this many intervals, because almost nothing is sent while the target starts QEMU. */
const INTERVALS = 10;

/** Adds a sample, and drops old ones. Returns `samples` itself if the last one is too recent. */
export function withSample(samples: readonly RateSample[], sample: RateSample): readonly RateSample[] {
  const last = samples.at(-1);
  if (last !== undefined && sample.atMs - last.atMs < SAMPLE_EVERY_MS) return samples;
  return [...samples.slice(-INTERVALS), sample];
}

/** Bytes per second, or undefined with fewer than two samples. */
export function rateOf([first, ...later]: readonly RateSample[]): number | undefined {
  const last = later.at(-1);
  return first && last && ((last.bytes - first.bytes) * 1000) / (last.atMs - first.atMs);
}
