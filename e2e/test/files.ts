import { execFileSync } from "node:child_process";
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";

export const ROOT = join(import.meta.dirname, "../..");

/** All test files, relative to the repository's root. */
export const TEST_FILES: readonly string[] = globSync("**/*.test.ts", {
  cwd: ROOT,
  exclude: ["node_modules", "build"],
}).sort();

export function testFilesWith(text: RegExp): string[] {
  return TEST_FILES.filter((file) => text.test(readFileSync(join(ROOT, file), "utf8")));
}

export function git(args: readonly string[], cwd = ROOT): string {
  return execFileSync("git", args, { cwd, encoding: "utf8", stdio: "pipe", maxBuffer: 2 ** 30 });
}
