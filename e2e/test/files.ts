import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";

export const ROOT = join(import.meta.dirname, "../..");

/** By their paths from the root. */
export const TEST_FILES: readonly string[] = globSync("**/*.test.ts", {
  cwd: ROOT,
  exclude: ["node_modules", "build"],
}).sort();

export function testFilesWith(text: RegExp): string[] {
  return TEST_FILES.filter((file) => text.test(readFileSync(join(ROOT, file), "utf8")));
}
