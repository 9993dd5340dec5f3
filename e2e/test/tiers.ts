/** Which files `make test` runs. A tier is a suffix: `x.test.ts` is `unit`, `x.api.test.ts` is `api`, and so on. */
import { globSync } from "node:fs";
import { join } from "node:path";
import { STORY, TOPICS } from "./topics.ts";

export const ROOT = join(import.meta.dirname, "../..");

export const TIERS = ["unit", "api", "model", "host", "lab"] as const;
export type Tier = (typeof TIERS)[number];

export function testFiles(): string[] {
  return globSync("**/*.test.ts", { cwd: ROOT, exclude: ["node_modules", "build"] }).sort();
}

export function tierOf(file: string): Tier {
  return TIERS.find((tier) => file.endsWith(`.${tier}.test.ts`)) ?? "unit";
}

export function isInMakeTest(file: string): boolean {
  if (tierOf(file) === "lab") return file === STORY;
  return !Object.values(TOPICS).some(({ only = [] }) => only.includes(file));
}
