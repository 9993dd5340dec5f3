import assert from "node:assert/strict";
import { test } from "node:test";
import { pino } from "pino";
import { ManualClock } from "../../lib/kube/testing/index.ts";
import { loop } from "./loop.ts";

const log = pino({ level: "silent" });

test("loops of one period work at the same moments, however they began and however long their work takes", async () => {
  const clock = new ManualClock();
  const stop = new AbortController();
  const at: number[][] = [[], []];
  const begin = (which: number, tookMs: number) =>
    loop(
      "test",
      1_000,
      async () => {
        at[which]?.push(clock.elapsedMs());
        await clock.sleep(tookMs);
      },
      { clock, log, signal: stop.signal },
    );
  const loops = [begin(0, 30)];
  await clock.advance(400);
  loops.push(begin(1, 300));
  for (let i = 0; i < 400; i++) await clock.advance(10);
  const [first = [], second = []] = at.map((times) => times.map((time) => time - (at[0]?.[0] ?? 0)));
  assert.deepEqual(second.slice(1, 4), first.slice(1, 4));
  assert.ok(first.every((time, i) => i === 0 || time - (first[i - 1] ?? 0) <= 1_020));
  stop.abort();
  await clock.advance(1_000);
  await Promise.all(loops);
});
