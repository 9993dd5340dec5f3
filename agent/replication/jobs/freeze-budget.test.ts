import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualClock } from "../../../lib/kube/testing/index.ts";
import { FreezeBudget } from "./freeze-budget.ts";

/** Runs a guest's jobs each minute for ten hours. @returns how often the guest was frozen, and paused without that */
async function tenHours(freezeMs: number, { jobs = 1, level = "Freeze", result = {} } = {}) {
  const clock = new ManualClock();
  const held = { frozen: 0, unfrozen: 0 };
  const quiesce = new FreezeBudget(clock).limit("web1", async (_, how) => {
    held[how === "Unfrozen" ? "unfrozen" : "frozen"]++;
    if (how === undefined) await clock.advance(freezeMs);
    return async () => ({ consistency: "Frozen", ...result });
  });
  for (let minute = 0; minute < 600; minute++) {
    const nextMs = clock.elapsedMs() + 60_000;
    for (let job = 0; job < jobs; job++) await (await quiesce(level))();
    await clock.advance(nextMs - clock.elapsedMs());
  }
  return held;
}

test("a guest that freezes quickly is frozen for each run of each job", async () => {
  assert.equal((await tenHours(140, { jobs: 2 })).frozen, 1200);
});

test("slow freezes take half a percent of a guest's time, with any number of jobs", async () => {
  for (const [freezeMs, jobs] of [
    [400, 1],
    [400, 3],
    [9_000, 2],
  ]) {
    const share = ((await tenHours(freezeMs, { jobs })).frozen * freezeMs) / 36_000_000;
    assert.ok(share > 0.0045 && share < 0.0055, `${jobs} jobs of ${freezeMs} ms take ${share}`);
  }
});

test("a freeze that outlasts its timeout counts as longer than the wait for it", async () => {
  const { frozen } = await tenHours(1_000, { result: { isFreezeUnfinished: true } });
  assert.ok(frozen > 0 && frozen < 20, `${frozen} freezes`);
});

test("volumes that need a pause get it in each run", async () => {
  const { frozen, unfrozen } = await tenHours(9_000, { level: "Pause" });
  assert.equal(frozen + unfrozen, 600);
  assert.ok(frozen < 25, `${frozen} freezes`);
});
