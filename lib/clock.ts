/**
 * Time as an input. Everything that waits or measures takes a Clock, so that tests run in virtual time.
 *
 * `elapsedMs` never steps and counts suspend (CLOCK_BOOTTIME): use it for every duration, lease age and fence timing.
 * `wallMs` is for timestamps, schedules and expiry. It may step, so fencing never uses it.
 */
export interface Clock {
  /** Milliseconds since some fixed point, monotonic, counting suspend. */
  elapsedMs(): number;
  /** Milliseconds since the Unix epoch. */
  wallMs(): number;
  /** Resolves after `ms` milliseconds, or rejects with the signal's reason when it aborts. */
  sleep(ms: number, signal?: AbortSignal): Promise<void>;
}

import { openSync, readFileSync, readSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";

/**
 * The host's clock. Elapsed time comes from `/proc/uptime` (CLOCK_BOOTTIME, 10 ms resolution), because
 * `performance.now()` stops while the machine is suspended.
 */
export const systemClock: Clock = {
  elapsedMs: () => Math.round(Number.parseFloat(uptime()) * 1000),
  wallMs: () => Date.now(),
  sleep: (ms, signal) => delay(ms, undefined, signal ? { signal } : {}),
};

/**
 * Lets the event loop run if time has passed since `beganMs`. A watch delivers a burst of events without a break, and
 * evaluating a large cluster for each of them would starve timers and I/O, including the leader's Lease.
 */
export async function yieldIfSlow(clock: Clock, beganMs: number, pauseMs = 0): Promise<void> {
  if (clock.elapsedMs() > beganMs) await clock.sleep(pauseMs);
}

const UPTIME = "/proc/uptime";
const answer = Buffer.alloc(64);
let file: number | undefined;

/** Reads /proc/uptime. It is read many times a second, and keeping it open takes one system call instead of five. */
function uptime(): string {
  try {
    file ??= openSync(UPTIME, "r");
    const text = answer.toString("latin1", 0, readSync(file, answer, 0, answer.length, 0));
    if (/^\d+\.\d\d \d+\.\d\d\n$/.test(text)) return text;
  } catch {
    // Fall back to `readFileSync` below, which throws if /proc/uptime is still unreadable.
  }
  // Reopen /proc/uptime next time: if lxcfs provides it and was restarted, the old descriptor never works again.
  file = undefined;
  return readFileSync(UPTIME, "utf8");
}
