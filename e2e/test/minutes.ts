/** How long topics take on two cores. minutes.json has only measured figures; `make test-minutes` updates it. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { isPlainCommit, type TopicRun } from "./history.ts";
import { TOPICS } from "./topics.ts";

export type Minutes = Readonly<Record<string, number>>;

const FILE = join(import.meta.dirname, "minutes.json");
/** Older runs may have had other tests. */
const RECENT_RUNS = 5;

export function readMinutes(): Minutes {
  return JSON.parse(readFileSync(FILE, "utf8")) as Minutes;
}

export function writeMinutes(minutes: Minutes): void {
  writeFileSync(FILE, `${JSON.stringify(minutes, undefined, 2)}\n`);
}

/** The median of a topic's recent runs that passed on a plain commit; without such a run, the recorded figure. */
export function usualMinutes(history: readonly TopicRun[], recorded: Minutes): Minutes {
  const usual = history.filter((run) => run.hasPassed && isPlainCommit(run.revision));
  const entries = Object.keys(TOPICS)
    .sort()
    .flatMap((topic) => {
      const recent = usual.filter((run) => run.topic === topic).slice(-RECENT_RUNS);
      const sorted = recent.map((run) => run.minutes).sort((a, b) => a - b);
      const minutes = sorted[Math.floor(sorted.length / 2)] ?? recorded[topic];
      return minutes === undefined ? [] : [[topic, minutes] as const];
    });
  return Object.fromEntries(entries);
}
