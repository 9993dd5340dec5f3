/** The results of long tests in this checkout, so that `make test-long` can resume. */
import { createHash } from "node:crypto";
import { appendFileSync, existsSync, mkdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { type Row, readLines } from "./batch.ts";
import { git, ROOT } from "./files.ts";

export interface Run {
  readonly id: string;
  /** See `testedRevision`. */
  readonly revision: string;
  /** Empty if the file ran with its whole matrices. */
  readonly seed: string;
  readonly seconds: number;
  readonly result: "passed" | "not applicable" | "FAILED" | "INCOMPLETE";
}

export const HISTORY = "build/tests/long.jsonl";
/** Begins the reason for a skip that no machine could avoid. */
const NOT_APPLICABLE = "not applicable:";

/** The commit. Uncommitted changes, and variables such as QUORATE_ROUNDS, add their hash to it. */
export function testedRevision(env: NodeJS.ProcessEnv, root = ROOT): string {
  // Without git, a run cannot be compared with any other.
  if (!existsSync(join(root, ".git"))) return `unknown+${process.pid}-${performance.timeOrigin.toFixed()}`;
  const untracked = git(["ls-files", "--others", "--exclude-standard", "-z"], root).split("\0").filter(Boolean);
  const variables = Object.entries(env).filter(([name]) => /^(QUORATE_|SEED$)/.test(name));
  const changes = [
    git(["diff", "--binary", "HEAD"], root),
    ...untracked.map((file) => file + git(["hash-object", "--", file], root)),
    ...variables.sort(),
  ].join("");
  const commit = git(["rev-parse", "--short=8", "HEAD"], root).trim();
  return changes === "" ? commit : `${commit}+${createHash("sha256").update(changes).digest("hex").slice(0, 6)}`;
}

export function readHistory(): Run[] {
  return readLines<Run>(join(ROOT, HISTORY));
}

export function recordRun(run: Run): void {
  mkdirSync(dirname(join(ROOT, HISTORY)), { recursive: true });
  appendFileSync(join(ROOT, HISTORY), `${JSON.stringify(run)}\n`);
}

/** A file with a skipped test is incomplete, unless that test does not apply. */
export function resultOf(rows: readonly Row[]): Run["result"] {
  if (rows.length === 0 || rows.some(({ outcome }) => outcome === "failed")) return "FAILED";
  const applicable = rows.filter(({ reason }) => !reason?.startsWith(NOT_APPLICABLE));
  if (applicable.length === 0) return "not applicable";
  return applicable.every(({ outcome }) => outcome === "passed") ? "passed" : "INCOMPLETE";
}
