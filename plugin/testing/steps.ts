/** Test doubles for commands that poll an object: a virtual clock, and an API that returns a sequence of states. */
import type { Clock } from "../../lib/clock.ts";

/** A virtual clock that each sleep advances immediately. */
export function stepping(): Clock {
  let now = 0;
  return {
    elapsedMs: () => now,
    wallMs: () => now,
    sleep: async (ms) => {
      now += ms;
    },
  };
}

/** A fake API whose `get` returns these objects in turn, and then repeats the last. */
export function moments<T>(...objects: (T | undefined)[]) {
  let reads = 0;
  return { get: async () => objects[Math.min(reads++, objects.length - 1)] as never };
}

/** A waiter that never waits, and keeps what is printed, without times. Progress that is overwritten has a tilde. */
export function collected(timeout = 0, clock: Clock = stepping()) {
  const lines: string[] = [];
  const keep = (prefix: string) => (text: string) => lines.push(prefix + text.replace(/^ *\d+[smh]\w* {2}/, ""));
  const printer = { line: keep(""), step: keep(""), progress: keep("~"), clear: () => {} };
  return { lines, waiter: { clock, printer, timeout } };
}
