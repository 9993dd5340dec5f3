import type { Clock } from "../../lib/clock.ts";
import { classify } from "../../lib/errors.ts";
import type { Logger } from "../../lib/log.ts";

/** The minimum pause between iterations of a loop. An iteration that would be due sooner is skipped. */
const LEAST_PAUSE_MS = 20;

/**
 * Repeats the work at multiples of `pauseMs` until the signal aborts. Loops with the same period are thus aligned, so
 * that an idle process wakes once for all of them. A failure is logged and does not end the loop.
 */
export async function loop(
  what: string,
  pauseMs: number,
  work: () => Promise<unknown>,
  { clock, log, signal }: { clock: Clock; log: Logger; signal: AbortSignal },
): Promise<void> {
  let last = "";
  while (!signal.aborted) {
    try {
      await work();
      last = "";
    } catch (error) {
      const failure = classify(error);
      // A lasting problem is logged once, not once a second.
      if (failure.message !== last)
        log.error(
          { loop: what, reason: failure.reason, ...(failure.class === "bug" ? { err: failure } : {}) },
          failure.message,
        );
      last = failure.message;
    }
    await nextTick(clock, pauseMs, signal);
  }
}

/** The timers shared by all loops with the same signal, by expiry time. */
const timers = new WeakMap<AbortSignal, Map<number, Promise<unknown>>>();

function nextTick(clock: Clock, pauseMs: number, signal: AbortSignal): Promise<unknown> {
  const now = clock.elapsedMs();
  const left = untilTick(now, pauseMs);
  const end = Math.round(now + left);
  const shared = timers.getOrInsertComputed(signal, () => new Map<number, Promise<unknown>>());
  const forget = () => shared.delete(end);
  return shared.getOrInsertComputed(end, () => clock.sleep(left, signal).then(forget, forget));
}

function untilTick(now: number, pauseMs: number): number {
  const left = pauseMs - (now % pauseMs);
  return left < LEAST_PAUSE_MS ? left + pauseMs : left;
}
