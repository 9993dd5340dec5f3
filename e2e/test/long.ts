/** Runs long topics, and resumes after those that have passed. */
import type { BatchResult } from "./batch.ts";
import { runOf, type TopicRun } from "./history.ts";

export interface Checkout {
  /** See `testedRevision`. */
  revision(): string;
  run(topic: string): Promise<BatchResult>;
  record(run: TopicRun): void;
}

/**
 * The runs that need no repeat: the last of each topic on this revision, if it passed.
 * @param named topics that were asked for by their own name, which always run
 */
export function passedRuns(
  history: readonly TopicRun[],
  revision: string,
  topics: readonly string[],
  named: readonly string[],
): Map<string, TopicRun> {
  const last = new Map(history.filter((run) => run.revision === revision).map((run) => [run.topic, run]));
  return new Map([...last].filter(([topic, run]) => run.hasPassed && topics.includes(topic) && !named.includes(topic)));
}

/** Two at a time. Each lane takes the next topic from one iterator. */
export async function runPaired(topics: readonly string[], checkout: Checkout): Promise<BatchResult[]> {
  const waiting = topics.values();
  return (await Promise.all([runEach(waiting, checkout), runEach(waiting, checkout)])).flat();
}

/** Records each topic when it ends. A failure does not stop the others. */
export async function runEach(topics: Iterable<string>, checkout: Checkout): Promise<BatchResult[]> {
  const results: BatchResult[] = [];
  for (const topic of topics) {
    const revision = checkout.revision();
    const result = await checkout.run(topic);
    // Tests load sources as they go, so a topic that ran during an edit has tested neither revision.
    const tested = checkout.revision() === revision ? revision : `${revision}+edited`;
    checkout.record(runOf(topic, tested, result.rows, result.seconds));
    results.push(result);
  }
  return results;
}
