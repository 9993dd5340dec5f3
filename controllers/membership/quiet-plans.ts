/** Decides when the last plan for a namespace still holds, so that it need not be made again. Pure. */

/**
 * Some facts change without a change of an object: what a name resolves to, and guests that decide whether a node is
 * removable. So a plan holds only this long.
 */
export const QUIET_PLAN_MS = 5_000;

/** A plan that found nothing to do and nothing that waits for time. */
export interface Rest {
  /** What was known when it was made. */
  readonly known: string;
  readonly atMs: number;
}

/** The plan holds until something known changes, and for a few seconds at most. */
export function holds(rest: Rest | undefined, known: string, nowMs: number): boolean {
  return rest?.known === known && nowMs - rest.atMs < QUIET_PLAN_MS;
}
