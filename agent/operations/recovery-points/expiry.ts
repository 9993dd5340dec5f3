/** Decides which recovery points of a storage exceed the limits on age and size. Pure. */
import { oldestFirst, type RecoveryPointLimits } from "../../../crds/index.ts";
import type { StoredRecoveryPoint } from "../../storage/drivers/index.ts";

const DAY_MS = 86_400_000;
/** The time between the expiry warning and the destruction of a recovery point. */
export const NOTICE_MS = DAY_MS;

export interface Origin extends Pick<StoredRecoveryPoint, "cause" | "keptAt"> {
  /** The volume still has the disk to which a storage move copied all of the recovery point's data. */
  readonly hasSuccessor?: boolean;
}

export interface ExpiryCandidate extends Origin, Pick<StoredRecoveryPoint, "name" | "bytes"> {
  /** Exempts the recovery point from expiry, and from the total size that `maxPoolPercent` limits. */
  readonly isExempt: boolean;
}

export type Excess = "TooOld" | "TooLarge";

/**
 * Whether the recovery point may be the only holder of a write that nobody gave up. The cause `Moved` alone proves
 * nothing, because the disk that a failover left on a node gets it too.
 */
export function mayHoldLostWrites({ cause, hasSuccessor }: Origin): boolean {
  return !(cause === "Replaced" || cause === "Inspected" || (cause === "Moved" && hasSuccessor === true));
}

/**
 * The setting that limits the recovery point's age. Lost writes have their own, without a default: the API server
 * stores the default of `maxAgeDays` in each Cluster, so that field does not show that a person chose it.
 */
export function ageLimitOf(point: Origin): "maxAgeDays" | "lostWritesMaxAgeDays" {
  return mayHoldLostWrites(point) ? "lostWritesMaxAgeDays" : "maxAgeDays";
}

/** When the recovery point reaches its maximum age, in Unix milliseconds. Infinite if it has none. */
export function endByAge(point: Origin, limits: RecoveryPointLimits): number {
  return point.keptAt + (limits[ageLimitOf(point)] ?? Number.POSITIVE_INFINITY) * DAY_MS;
}

/**
 * The recovery points that need an expiry warning, by name: any near its maximum age, and the oldest ones if the total
 * size exceeds `maxPoolPercent`. That limit neither counts nor removes those that may hold lost writes.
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
  const candidates = recoveryPoints.filter(({ isExempt }) => !isExempt);
  for (const point of oldestFirst(candidates, ({ keptAt }) => keptAt, wallMs).reverse()) {
    const isWeighed = !mayHoldLostWrites(point);
    // Do not count a recovery point that alone exceeds `maxPoolPercent`, or all older ones would expire with it.
    if (isWeighed && point.bytes <= share) used += point.bytes;
    if (wallMs >= endByAge(point, limits) - NOTICE_MS) excess.set(point.name, "TooOld");
    else if (isWeighed && Math.max(used, point.bytes) > share) excess.set(point.name, "TooLarge");
  }
  return excess;
}
