import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { parseSchedule } from "../../lib/schedule/index.ts";
import { delayOf } from "./spread.ts";

const jobs = Array.from({ length: 600 }, (_, n) => `vm-${n % 300}.n${n % 16}`);
const MIDNIGHT = Date.parse("2026-11-21T00:00:00Z") / 1000;

describe("jobs of one schedule", () => {
  for (const [text, most] of [
    ["*/1", 30],
    ["*/5", 150],
    ["*/15", 300],
    ["0:00", 300],
  ] as const)
    it(`begin one after the other within ${most} s: ${text}`, () => {
      const schedule = parseSchedule(text);
      const delays = jobs.map((name) => delayOf({ name, schedule, timeZone: "UTC" }, MIDNIGHT));
      const perTenth = Array.from({ length: 10 }, (_, n) => delays.filter((s) => Math.floor((s / most) * 10) === n));
      assert.ok(delays.every((seconds) => seconds >= 0 && seconds < most));
      for (const tenth of perTenth) assert.ok(tenth.length > 30 && tenth.length < 90, `${tenth.length} of 600`);
    });

  it("each keep a constant interval between runs", () => {
    const job = { name: "web1.n2", schedule: parseSchedule("*/5"), timeZone: "UTC" };
    assert.equal(delayOf(job, MIDNIGHT), delayOf(job, MIDNIGHT + 300));
  });
});
