import { type Clock, systemClock } from "../../lib/clock.ts";
import { classify, QuorateError } from "../../lib/errors.ts";
import { LONG } from "../../lib/testing/long.ts";

/** Long tests print such waits, to show where their minutes go. */
const SLOW_MS = 20_000;

export interface WaitOptions {
  /** The polling interval. Default: 100 ms. */
  intervalMs?: number;
  /** By default, polling continues if the condition throws. With false, the error is rethrown. */
  ignoreErrors?: boolean;
  clock?: Clock;
}

/**
 * Polls until the condition returns a value other than false, undefined or null, and returns that value.
 * @param what the awaited event, for the error message
 * @throws QuorateError `environment` DeadlineExceeded, with the condition's last error
 */
export async function waitFor<T>(
  condition: () => T | Promise<T>,
  deadlineMs: number,
  what: string,
  options: WaitOptions = {},
): Promise<NonNullable<Exclude<T, false>>> {
  const clock = options.clock ?? systemClock;
  const started = clock.elapsedMs();
  for (;;) {
    let lastError: string | undefined;
    try {
      const value = await condition();
      if (value !== undefined && value !== null && value !== false) {
        const ms = clock.elapsedMs() - started;
        if (LONG && ms >= SLOW_MS) console.error(`waited ${Math.round(ms / 1000)} s for ${what}`);
        return value as NonNullable<Exclude<T, false>>;
      }
    } catch (error) {
      if (options.ignoreErrors === false) throw error;
      lastError = classify(error).message;
    }
    if (clock.elapsedMs() - started >= deadlineMs) {
      const because = lastError === undefined ? "" : `; the last look failed: ${lastError}`;
      throw new QuorateError("DeadlineExceeded", `waited ${deadlineMs} ms in vain for ${what}${because}`);
    }
    await clock.sleep(options.intervalMs ?? 100);
  }
}
