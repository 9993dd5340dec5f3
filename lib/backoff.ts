/** The first and the maximum delay of an exponential backoff. */
export interface BackoffLimits {
  baseMs: number;
  maxMs: number;
}

/** The delay after this many consecutive failures: `baseMs` after the first, doubling up to `maxMs`. */
export function backoffMs(failures: number, limits: BackoffLimits): number {
  // Cap the exponent, so that the power stays finite. A factor of 2^30 already exceeds any sensible `maxMs`.
  return Math.min(limits.maxMs, limits.baseMs * 2 ** Math.min(30, Math.max(0, failures - 1)));
}

/** A random delay between `ms / 2` and `ms`, so that clients do not retry in lockstep. `random` is in [0, 1). */
export function jittered(ms: number, random: () => number = Math.random): number {
  return ms * (0.5 + random() / 2);
}
