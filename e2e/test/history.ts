/** The results of long topics in this checkout, so that `make test-long` can resume. */
import { createHash } from "node:crypto";
import { appendFileSync, existsSync, mkdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { countsOf, type Row, readLines } from "./batch.ts";
import { git, ROOT } from "./files.ts";

export interface TopicRun {
  readonly topic: string;
  /** See `testedRevision`. */
  readonly revision: string;
  readonly minutes: number;
  readonly hasPassed: boolean;
  /** A run with skipped tests may have neither passed nor failed. */
  readonly hasFailed: boolean;
  readonly counts: string;
}

export const HISTORY = "build/tests/topics.jsonl";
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

export function isPlainCommit(revision: string): boolean {
  return !revision.includes("+");
}

export function readHistory(): TopicRun[] {
  return readLines<TopicRun>(join(ROOT, HISTORY));
}

export function recordRun(run: TopicRun): void {
  mkdirSync(dirname(join(ROOT, HISTORY)), { recursive: true });
  appendFileSync(join(ROOT, HISTORY), `${JSON.stringify(run)}\n`);
}

/** A topic with a skipped test has not passed, unless that test does not apply to the topic's storage. */
export function runOf(topic: string, revision: string, rows: readonly Row[], seconds: number): TopicRun {
  const applicable = rows.filter(({ outcome, reason }) => outcome !== "skipped" || !reason?.startsWith(NOT_APPLICABLE));
  const hasPassed = applicable.length > 0 && applicable.every(({ outcome }) => outcome === "passed");
  const hasFailed = rows.some(({ outcome }) => outcome === "failed");
  return { topic, revision, minutes: Math.ceil(seconds / 60), hasPassed, hasFailed, counts: countsOf(rows) };
}
