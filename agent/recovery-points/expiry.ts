/** Which kept branches of a storage are beyond the limits. Pure. */
import type { RecoveryPointLimits } from "../../crds/index.ts";
import type { KeptBranch } from "../storage/index.ts";

const DAY_MS = 86_400_000;
/** From the warning to the end of a branch. */
export const NOTICE_MS = DAY_MS;

export interface Weighed extends Pick<KeptBranch, "name" | "keptAt" | "bytes"> {
  /**
   * Only a person discards it. It does not count for the share of the pool either: others would have to go in its
   * place.
   */
  readonly isExempt: boolean;
}

export type Excess = "TooOld" | "TooLarge";

/** In milliseconds since the epoch. */
export function endByAge({ keptAt }: Pick<KeptBranch, "keptAt">, { maxAgeDays }: RecoveryPointLimits): number {
  return keptAt + maxAgeDays * DAY_MS;
}

/** The branches that people must be warned of now, by name. The oldest go first, until the rest fits. */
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
    // One that is too large by itself takes no older ones with it.
    if (branch.bytes <= share) used += branch.bytes;
    if (wallMs >= endByAge(branch, limits) - NOTICE_MS) excess.set(branch.name, "TooOld");
    else if (Math.max(used, branch.bytes) > share) excess.set(branch.name, "TooLarge");
  }
  return excess;
}
