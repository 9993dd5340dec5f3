import assert from "node:assert/strict";
import { systemClock } from "../../clock.ts";

const POLL_MS = 50;

/**
 * Waits until `poll` returns something other than undefined and false. On timeout, fails with `what`.
 * @param poll an exception counts as "not yet"; the last one is included in the failure
 */
export async function until<T>(
  what: string,
  poll: () => Promise<T | undefined | false> | T | undefined | false,
  seconds = 60,
): Promise<T> {
  const endMs = systemClock.elapsedMs() + seconds * 1000;
  for (;;) {
    let last = "";
    try {
      const answer = await poll();
      if (answer !== undefined && answer !== false) return answer;
    } catch (error) {
      last = `: ${error instanceof Error ? error.message : error}`;
    }
    if (systemClock.elapsedMs() >= endMs) assert.fail(`not within ${seconds} s: ${what}${last}`);
    await systemClock.sleep(POLL_MS);
  }
}

/**
 * Sleeps, to check that nothing happens or that something ends by itself. Tests use no other plain sleep.
 * @param why documents the wait for the test's reader
 */
export async function timePasses(ms: number, why: string): Promise<void> {
  assert.ok(why.length > 0);
  await systemClock.sleep(ms);
}
