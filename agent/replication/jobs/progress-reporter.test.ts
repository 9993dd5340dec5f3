import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualClock } from "../../../lib/kube/testing/index.ts";
import { ProgressMeter } from "./progress.ts";
import { ProgressReporter } from "./progress-reporter.ts";

test("a long run shows its rate, and how long it will still take", async () => {
  const clock = new ManualClock();
  const written: unknown[] = [];
  const display = new ProgressReporter(clock, true, async (progress) => void written.push(progress));
  const meter = new ProgressMeter("root", clock, 10_000, (progress) => display.sent(progress));
  await clock.advance(8_000);
  meter.add(4_000);
  await clock.advance(2_000);
  await display.end();
  assert.deepEqual(written, [{ bytes: 4_000, total: 10_000, bytesPerSecond: 500, etaSeconds: 12 }]);
});
