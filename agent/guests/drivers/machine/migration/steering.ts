/** Decides from a migration's progress when to switch over, throttle the guest's writes, or abort. Pure. */

/** A migration has stalled if it sends nothing for this long. */
export const STALL_MS = 30_000;
/** A migration does not converge if its backlog does not shrink for this long, despite throttling. */
export const DIVERGES_MS = 300_000;
/** The disks have this long to catch up, before the guest's writes are limited further. */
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
  /** Whether the disk backlog can be sent within its share of the downtime. */
  readonly disksAreClose: boolean;
  /** The limit on the guest's disk writes in bytes per second, or 0 for none. */
  readonly writeLimit: number;
  readonly failure?: "Stalled" | "NotConverging" | undefined;
  readonly rateFrom: Sample;
  readonly lastMoved: Sample;
  /** The sample with the smallest backlog. */
  readonly best: Sample;
  /** The last sample at which the disk backlog was small enough, or throttling was considered. */
  readonly behindFrom: Sample;
}

export function firstCourse(sample: Sample): Convergence {
  const since = { rateFrom: sample, lastMoved: sample, best: sample, behindFrom: sample };
  return { bytesPerSecond: 0, disksAreClose: false, writeLimit: 0, ...since };
}

/** @param diskDowntimeMs the share of the downtime for sending the disk backlog */
export function updateConvergence(before: Convergence, now: Sample, diskDowntimeMs: number): Convergence {
  const left = (sample: Sample) => sample.diskBytesLeft + sample.memoryBytesLeft;
  const rateSince = ({ atMs, sentBytes }: Sample) =>
    ((now.sentBytes - sentBytes) * 1000) / Math.max(1, now.atMs - atMs);
  const isWindowFull = now.atMs - before.rateFrom.atMs >= RATE_WINDOW_MS;
  const bytesPerSecond = isWindowFull ? rateSince(before.rateFrom) : before.bytesPerSecond;
  const disksAreClose = now.diskBytesLeft <= Math.max(LITTLE_BYTES, (bytesPerSecond * diskDowntimeMs) / 1000);
  const isDue = !disksAreClose && now.atMs - before.behindFrom.atMs >= CATCH_UP_MS;
  // A backlog that shrinks by less than a quarter of what is sent would take too long.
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
 * QEMU's `downtime-limit` for the memory. QEMU uses all it is given, so the first passes get little. Half of the
 * downtime is reserved for the disks and the handover.
 */
export function memoryDowntimeMs(downtimeMs: number, passes: number): number {
  return Math.ceil(passes <= QUICK_PASSES ? downtimeMs / 10 : downtimeMs / 2);
}
