/** Decides which recovery points of a storage exceed the limits on age and size. Pure. */
import type { RecoveryPointLimits } from "../../crds/index.ts";
import type { KeptBranch } from "../storage/index.ts";

const DAY_MS = 86_400_000;
/** The time between the expiry warning and the destruction of a recovery point. */
export const NOTICE_MS = DAY_MS;

export interface Weighed extends Pick<KeptBranch, "name" | "keptAt" | "bytes"> {
  /** The point never expires. It does not count towards the size limit either, or it would displace others. */
  readonly isExempt: boolean;
}

export type Excess = "TooOld" | "TooLarge";

/** When the recovery point reaches its maximum age, in Unix milliseconds. */
export function endByAge({ keptAt }: Pick<KeptBranch, "keptAt">, { maxAgeDays }: RecoveryPointLimits): number {
  return keptAt + maxAgeDays * DAY_MS;
}

/** The recovery points that are due an expiry warning, by name. The oldest expire first, until the rest fit. */
export function inExcess(
  branches: readonly Weighed[],
  limits: RecoveryPointLimits,
  poolBytes: number,
  wallMs: number,
): ReadonlyMap<string, Excess> {
  const excess = new Map<string, Excess>();
  const share = (poolBytes * limits.maxPoolPercent) / 100;
  let used = 0;
  for (const branch of branches.filter(({ isExempt }) => !isExempt).sort((a, b) => b.keptAt - a.keptAt)) {
    // A point that exceeds the limit on its own does not make older ones expire.
    if (branch.bytes <= share) used += branch.bytes;
    if (wallMs >= endByAge(branch, limits) - NOTICE_MS) excess.set(branch.name, "TooOld");
    else if (Math.max(used, branch.bytes) > share) excess.set(branch.name, "TooLarge");
  }
  return excess;
}
