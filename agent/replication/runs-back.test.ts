import assert from "node:assert/strict";
import { test } from "node:test";
import { RunsBack } from "./runs-back.ts";

test("the disks that a migration has left go only for the run that it began, and once", async () => {
  let [number, times] = [8, 0];
  const runs = new RunsBack(() => ({ status: { run: { number } } }));
  runs.expect(100, { guest: "web1", target: "n2", run: 7, work: async () => void times++ });
  await runs.begins(100, "n2");
  number = 7;
  await runs.begins(100, "n3");
  await runs.begins(101, "n2");
  assert.equal(times, 0);
  await Promise.all([runs.begins(100, "n2"), runs.begins(100, "n2")]);
  await runs.begins(100, "n2");
  assert.equal(times, 1);
});
