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

/**
 * The pause before the next look at something that was not ready: a quick end is seen soon, and a long wait costs
 * little.
 */
export function pollPauseMs(waitedMs: number): number {
  return Math.min(200, Math.max(10, Math.round(waitedMs / 8)));
}

/** @returns whether the condition held within that time */
export async function pollUntil(
  clock: Clock,
  holds: () => Promise<boolean>,
  withinMs: number,
  signal?: AbortSignal,
  pauseMs = pollPauseMs,
): Promise<boolean> {
  const began = clock.elapsedMs();
  while (!(await holds())) {
    const waitedMs = clock.elapsedMs() - began;
    if (waitedMs >= withinMs) return false;
    await clock.sleep(pauseMs(waitedMs), signal);
  }
  return true;
}
