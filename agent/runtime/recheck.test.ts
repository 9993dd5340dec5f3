import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualClock } from "../../lib/kube/testing/index.ts";
import { Recheck } from "./recheck.ts";

test("a successful check is repeated after a while, or when the desired state changes", async () => {
  const clock = new ManualClock();
  const again = new Recheck(clock, 10_000);
  assert.equal(again.isDue("a"), true);
  again.confirm("a");
  await clock.advance(9_000);
  assert.deepEqual([again.isDue("a"), again.isDue("b")], [false, true]);
  await clock.advance(1_000);
  assert.equal(again.isDue("a"), true);
  again.confirm("a");
  again.forget();
  assert.equal(again.isDue("a"), true);
});
