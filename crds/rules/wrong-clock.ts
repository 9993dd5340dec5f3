/** The rules for timestamps that were written while a clock was ahead. Pure. */

/** The tolerated clock skew. It can delay a scheduled run, or understate an age, by at most this much. */
const TOLERATED_MS = 600_000;

/** Whether `time`, in RFC 3339 or Unix milliseconds, is later than now by more than the tolerated clock skew. */
export function isInFuture(time: string | number | undefined, wallMs: number): boolean {
  return (typeof time === "number" ? time : Date.parse(time ?? "")) > wallMs + TOLERATED_MS;
}

/**
 * The time from which a schedule or an age counts: the first of `times` that is set and not in the future. If only
 * future ones are set, it is 1970, so that the work is due and nothing counts as fresh. NaN if none is set.
 */
export function pastMs(wallMs: number, ...times: readonly (string | undefined)[]): number {
  const set = times.filter((time) => time !== undefined);
  const past = set.find((time) => !isInFuture(time, wallMs));
  return past === undefined && set.length > 0 ? 0 : Date.parse(past ?? "");
}

/** Sorts items by age. Those dated in the future count as the oldest, because they were made before the correction. */
export function oldestFirst<T>(items: readonly T[], timeOf: (item: T) => number, wallMs: number): T[] {
  const isAhead = (item: T) => Number(isInFuture(timeOf(item), wallMs));
  return items.toSorted((a, b) => isAhead(b) - isAhead(a) || timeOf(a) - timeOf(b));
}
