/** Times that a host wrote under a wrong clock. Pure. */

/** Clocks that differ by less delay a run by no more than that. */
const TOLERATED_MS = 600_000;

/** A job whose last try is in the future is planned anew so often. That try counts as this long ago, so that the agent sees each time that is due. */
export const AHEAD_LOOK_MS = 20_000;

export function isInFuture(time: string | undefined, wallMs: number): boolean {
  return Date.parse(time ?? "") > wallMs + TOLERATED_MS;
}
