/** Which files `make test` runs. A tier is a suffix: `x.test.ts` is `unit`, `x.api.test.ts` is `api`, and so on. */
import { STORY, TOPICS } from "./topics.ts";

export const TIERS = ["unit", "api", "model", "host", "lab"] as const;
export type Tier = (typeof TIERS)[number];

export function tierOf(file: string): Tier {
  return TIERS.find((tier) => file.endsWith(`.${tier}.test.ts`)) ?? "unit";
}

/** The files that run together: a tier, except that `pure` has the unit tests that may be starved of the processors. */
export type Group = Tier | "pure";

/** The code in these folders knows no time, or only the clock that it is given. */
const PURE = /^(controllers(?!\/relay\/)|crds|lib\/(corosync|timeline)|simulator)\//;

export function groupOf(file: string): Group {
  return tierOf(file) === "unit" && PURE.test(file) ? "pure" : tierOf(file);
}

export function isInMakeTest(file: string): boolean {
  if (tierOf(file) === "lab") return file === STORY;
  return !Object.values(TOPICS).some(({ only = [] }) => only.includes(file));
}
