/** Decides from a migration's progress when to switch over, throttle the guest's writes, or abort. Pure. */

/** A migration has stalled if it sends nothing for this long. */
export const STALL_MS = 30_000;
/** A migration does not converge if its backlog does not shrink for this long, despite throttling. */
export const DIVERGES_MS = 300_000;
/** How long a migration waits for the unsent disk data to shrink, before it throttles the guest's writes further. */
const CATCH_UP_MS = 2_000;
const RATE_WINDOW_MS = 1_000;
const QUICK_PASSES = 3;
const LITTLE_BYTES = 256 * 1024;
const LOWEST_WRITE_LIMIT = 16 * 1024;

export interface Sample {
  readonly atMs: number;
  /** Bytes of disks and memory sent so far. */
  readonly sentBytes: number;
  readonly diskBytesLeft: number;
  readonly memoryBytesLeft: number;
}

export interface Convergence {
  readonly bytesPerSecond: number;
  /** Whether so little disk data is unsent that it can be copied during the guest's final pause. */
  readonly disksAreClose: boolean;
  /** The limit on the guest's disk writes in bytes per second, or 0 for none. */
  readonly writeLimit: number;
  readonly failure?: "Stalled" | "NotConverging" | undefined;
  readonly rateFrom: Sample;
  readonly lastMoved: Sample;
  /** The progress sample with the fewest bytes left to send. */
  readonly best: Sample;
  /** The baseline for throttling: the guest is slowed if its unsent disk data shrank too little since this sample. */
  readonly behindFrom: Sample;
}

export function firstCourse(sample: Sample): Convergence {
  const since = { rateFrom: sample, lastMoved: sample, best: sample, behindFrom: sample };
  return { bytesPerSecond: 0, disksAreClose: false, writeLimit: 0, ...since };
}

/** Updates a migration's rate and write throttle. @param diskDowntimeMs the pause allowed for the last disk data */
export function updateConvergence(before: Convergence, now: Sample, diskDowntimeMs: number): Convergence {
  const left = (sample: Sample) => sample.diskBytesLeft + sample.memoryBytesLeft;
  const rateSince = ({ atMs, sentBytes }: Sample) =>
    ((now.sentBytes - sentBytes) * 1000) / Math.max(1, now.atMs - atMs);
  const isWindowFull = now.atMs - before.rateFrom.atMs >= RATE_WINDOW_MS;
  const bytesPerSecond = isWindowFull ? rateSince(before.rateFrom) : before.bytesPerSecond;
  const disksAreClose = now.diskBytesLeft <= Math.max(LITTLE_BYTES, (bytesPerSecond * diskDowntimeMs) / 1000);
  const isDue = !disksAreClose && now.atMs - before.behindFrom.atMs >= CATCH_UP_MS;
  // The guest writes too fast for the migration if the disk backlog shrank by less than a quarter of the bytes sent.
  const gained = before.behindFrom.diskBytesLeft - now.diskBytesLeft;
  const isOutrun = isDue && gained < (now.sentBytes - before.behindFrom.sentBytes) / 4;
  const lower = Math.max(LOWEST_WRITE_LIMIT, (before.writeLimit || rateSince(before.behindFrom)) / 2);
  const lastMoved = now.sentBytes > before.lastMoved.sentBytes ? now : before.lastMoved;
  const best = left(now) < left(before.best) ? now : before.best;
  const diverges = now.atMs - best.atMs >= DIVERGES_MS ? "NotConverging" : undefined;
  return {
    bytesPerSecond,
    disksAreClose,
    lastMoved,
    best,
    writeLimit: isOutrun ? lower : before.writeLimit,
    failure: now.atMs - lastMoved.atMs >= STALL_MS ? "Stalled" : diverges,
    rateFrom: isWindowFull ? now : before.rateFrom,
    behindFrom: disksAreClose || isDue ? now : before.behindFrom,
  };
}

/**
 * QEMU's `downtime-limit` after it has copied the guest's memory `passes` times. QEMU pauses the guest as soon as the
 * rest fits into that limit, so the first passes get only a tenth of the allowed downtime. Later passes get half; the
 * other half is for the disks and for resuming on the target.
 */
export function memoryDowntimeMs(downtimeMs: number, passes: number): number {
  return Math.ceil(passes <= QUICK_PASSES ? downtimeMs / 10 : downtimeMs / 2);
}
