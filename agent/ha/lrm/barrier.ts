import type { Clock } from "../../../lib/clock.ts";

const LONGEST_WAIT_MS = 50;

/**
 * Makes concurrent guest starts continue at the same moment, so that they can share API requests.
 * @param expected how many callers to wait for
 * @returns a function that resolves when all have called it, or shortly after the first did
 */
export function barrier(clock: Clock, expected: () => number): () => Promise<void> {
  let waiting: (() => void)[] = [];
  return () =>
    new Promise((resolve) => {
      const group = waiting;
      const release = () => {
        if (waiting === group) waiting = [];
        for (const resume of group) resume();
      };
      if (group.push(resolve) >= expected()) release();
      else if (group.length === 1) clock.sleep(LONGEST_WAIT_MS).then(release, release);
    });
}
