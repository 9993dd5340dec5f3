import assert from "node:assert/strict";
import { test } from "node:test";
import { TransferSlots } from "../runtime/index.ts";
import { MOST_DEFERRED, RunSlots } from "./run-slots.ts";

test("a limited number of idle runs begin without a slot, and none of them sends without one", async () => {
  const slots = new TransferSlots(() => 1);
  const runs = new RunSlots(slots);
  const { signal } = new AbortController();
  const [first, second] = Array.from({ length: MOST_DEFERRED }, () => runs.begin("Incremental", true));
  assert.ok(slots.isFree("Incremental"));
  const beyond = runs.begin("Incremental", true);
  const waiting = first?.take(signal);
  beyond.release();
  assert.equal(await waiting, "Waited");
  assert.equal(await first?.take(signal), undefined);
  await assert.rejects(async () => second?.take(AbortSignal.abort()));
  first?.release();
  runs.begin("Incremental", true);
  assert.ok(slots.isFree("Incremental"));
});
