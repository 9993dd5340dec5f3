/** Times that a host wrote under a wrong clock. Pure. */

/** The tolerated clock skew. It can delay a replication run, or understate a copy's age, by at most this much. */
const TOLERATED_MS = 600_000;

/** Whether the clock that gave this time was ahead. */
export function isInFuture(time: string | undefined, wallMs: number): boolean {
  return Date.parse(time ?? "") > wallMs + TOLERATED_MS;
}
