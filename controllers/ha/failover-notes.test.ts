import assert from "node:assert/strict";
import { test } from "node:test";
import { failoverNotes } from "./failover-notes.ts";

/** For a guest whose node was lost at 01:00. */
function notes(data, failover = { from: "n0", fencedAt: 0 }) {
  const now = { wallMs: Date.parse("2026-11-21T01:00:00Z"), elapsedMs: 0 };
  return failoverNotes({ failover, command: { data } }, now, () => 0);
}

test("the age after a failover is that of the data that the start command names", () => {
  assert.equal(notes({ run: 3, dataTime: "2026-11-21T00:58:00Z" }).ageOfDataSeconds, 120);
  assert.equal(notes({ newest: true }).ageOfDataSeconds, 0);
  assert.equal(notes({ run: 3, dataTime: "2026-11-22T00:00:00Z" }).ageOfDataSeconds, undefined, "a clock was ahead");
  assert.equal(notes(undefined).ageOfDataSeconds, undefined);
});

test("a recovery from a living node has no fence", () => {
  const { reason, fenceTime } = notes({ newest: true }, { from: "n0" });
  assert.deepEqual([reason, fenceTime], ["DataMissing", undefined]);
});
