/** Decides when the last plan for a namespace still holds, so that it need not be made again. Pure. */

/**
 * How long the result of `planMembership` may be reused. Some of its inputs change without triggering a reconcile: DNS
 * answers, and the guests that determine whether a node is removable.
 */
export const QUIET_PLAN_MS = 5_000;

/** Records a plan with no pending work or timers, so that planning can be skipped until its inputs change. */
export interface CachedPlan {
  /** A fingerprint of the inputs with which `planMembership` last ran. */
  readonly known: string;
  readonly atMs: number;
}

/** Whether the cached plan is still valid: its inputs are unchanged, and it is younger than `QUIET_PLAN_MS`. */
export function isPlanValid(cached: CachedPlan | undefined, known: string, nowMs: number): boolean {
  return cached?.known === known && nowMs - cached.atMs < QUIET_PLAN_MS;
}
