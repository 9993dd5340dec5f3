/** Detects timestamps that a host wrote while its clock was ahead. Pure. */

/** The tolerated clock skew. It can delay a replication run, or understate a copy's age, by at most this much. */
const TOLERATED_MS = 600_000;

/** Whether `time` is later than now (`wallMs`) by more than the tolerated clock skew. */
export function isInFuture(time: string | undefined, wallMs: number): boolean {
  return Date.parse(time ?? "") > wallMs + TOLERATED_MS;
}
