/** Decides which recovery points of a storage exceed the limits on age and size. Pure. */
import type { RecoveryPointLimits } from "../../../crds/index.ts";
import type { StoredRecoveryPoint } from "../../storage/drivers/index.ts";

const DAY_MS = 86_400_000;
/** The time between the expiry warning and the destruction of a recovery point. */
export const NOTICE_MS = DAY_MS;

export interface ExpiryCandidate extends Pick<StoredRecoveryPoint, "name" | "keptAt" | "bytes"> {
  /** Exempts the recovery point from expiry, and from the total size that `maxPoolPercent` limits. */
  readonly isExempt: boolean;
}

export type Excess = "TooOld" | "TooLarge";

/** When the recovery point reaches its maximum age, in Unix milliseconds. */
export function endByAge({ keptAt }: Pick<StoredRecoveryPoint, "keptAt">, { maxAgeDays }: RecoveryPointLimits): number {
  return keptAt + maxAgeDays * DAY_MS;
}

/**
 * The recovery points that need an expiry warning, by name: any near `maxAgeDays`, and the oldest ones if the total
 * size exceeds `maxPoolPercent`.
 */
export function inExcess(
  recoveryPoints: readonly ExpiryCandidate[],
  limits: RecoveryPointLimits,
  poolBytes: number,
  wallMs: number,
): ReadonlyMap<string, Excess> {
  const excess = new Map<string, Excess>();
  const share = (poolBytes * limits.maxPoolPercent) / 100;
  let used = 0;
  for (const point of recoveryPoints.filter(({ isExempt }) => !isExempt).sort((a, b) => b.keptAt - a.keptAt)) {
    // Do not count a recovery point that alone exceeds `maxPoolPercent`, or all older ones would expire with it.
    if (point.bytes <= share) used += point.bytes;
    if (wallMs >= endByAge(point, limits) - NOTICE_MS) excess.set(point.name, "TooOld");
    else if (Math.max(used, point.bytes) > share) excess.set(point.name, "TooLarge");
  }
  return excess;
}
