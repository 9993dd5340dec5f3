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
  readonly counts: string;
}

export const HISTORY = "build/tests/topics.jsonl";
/** Begins the reason for a skip that no machine could avoid. */
const NOT_APPLICABLE = "not applicable:";

/** The commit. Uncommitted changes, and variables such as QUORATE_ROUNDS, add their hash to it. */
export function testedRevision(): string {
  // Without git, a run cannot be compared with any other.
  if (!existsSync(join(ROOT, ".git"))) return `${Date.now()}`;
  const untracked = git("ls-files", "--others", "--exclude-standard", "-z").split("\0").filter(Boolean);
  const variables = Object.entries(process.env).filter(([name]) => /^(QUORATE_|SEED$)/.test(name));
  const changes = [
    git("diff", "--binary", "HEAD"),
    ...untracked.map((file) => git("hash-object", "--", file)),
    ...variables.sort(),
  ].join("");
  const commit = git("rev-parse", "--short=8", "HEAD").trim();
  return changes === "" ? commit : `${commit}+${createHash("sha256").update(changes).digest("hex").slice(0, 6)}`;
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
  return { topic, revision, minutes: Math.ceil(seconds / 60), hasPassed, counts: countsOf(rows) };
}

export function lastRun(history: readonly TopicRun[], topic: string, revision: string): TopicRun | undefined {
  return history.findLast((run) => run.topic === topic && run.revision === revision);
}

/** The median of the runs that passed. */
export function usualMinutes(history: readonly TopicRun[], topic: string): number | undefined {
  const minutes = history.filter((run) => run.topic === topic && run.hasPassed).map((run) => run.minutes);
  return minutes.sort((a, b) => a - b)[Math.floor(minutes.length / 2)];
}

export function tableOf(runs: readonly TopicRun[]): string {
  const rows = runs.map(({ topic, revision, minutes, counts }) => [topic, revision, `${minutes}`, counts]);
  return [["TOPIC", "COMMIT", "MINUTES", "RESULT"], ...rows]
    .map(
      ([topic = "", commit = "", minutes = "", result]) =>
        `${topic.padEnd(20)}${commit.padEnd(17)}${minutes.padStart(7)}  ${result}`,
    )
    .join("\n");
}
