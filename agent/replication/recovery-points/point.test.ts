import assert from "node:assert/strict";
import { test } from "node:test";
import { exemption } from "./point.ts";

test("a point without a Guest expires only beside a standby copy", () => {
  const point = { object: { spec: { state: "Kept" } }, stored: {}, hasVolume: true };
  const reasons = [{}, { isOfStandby: true }, { isOfStandby: true, hasVolume: false }].map(
    (more) => exemption({ ...point, ...more })?.reason,
  );
  assert.deepEqual(reasons, ["GuestGone", undefined, "VolumeGone"]);
});

test("a standby's minimum retention keeps a point that would expire", () => {
  const point = { object: { spec: { state: "Kept" } }, stored: {}, hasVolume: true, isOfStandby: true };
  assert.equal(exemption({ ...point, isRetained: true })?.reason, "Retained");
});
