import type { Clock } from "../../../lib/clock.ts";
import { QuorateError } from "../../../lib/errors.ts";

/** Stops waiting for an answer. The question itself stays open. @throws QuorateError NoAnswer */
export async function answerWithin<T>(clock: Clock, ms: number, who: string, answer: Promise<T>): Promise<T> {
  const answered = new AbortController();
  const tooLate = clock.sleep(ms, answered.signal).then(() => {
    throw new QuorateError("NoAnswer", `${who} did not answer in ${ms} ms`);
  });
  try {
    return await Promise.race([answer, tooLate]);
  } finally {
    answered.abort();
  }
}

/** @returns whether the condition held within that time */
export async function pollUntil(
  clock: Clock,
  holds: () => Promise<boolean>,
  withinMs: number,
  signal?: AbortSignal,
): Promise<boolean> {
  const deadline = clock.elapsedMs() + withinMs;
  while (!(await holds())) {
    if (clock.elapsedMs() >= deadline) return false;
    await clock.sleep(200, signal);
  }
  return true;
}
