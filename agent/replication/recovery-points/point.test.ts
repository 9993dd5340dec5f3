import assert from "node:assert/strict";
import { test } from "node:test";
import { exemption, nextPin } from "./point.ts";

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

test("a pin survives an etcd restore and a recreated object, and ends with a later edit", () => {
  const object = (uid, generation, expiry = "Automatic") => ({ metadata: { uid, generation }, spec: { expiry } });
  const pin = nextPin(object("a", 4, "Never"), undefined);
  const stays = (uid, generation, file = pin) => nextPin(object(uid, generation), file) !== undefined;
  assert.deepEqual([stays("a", 3), stays("a", 5), stays("b", 1), stays("b", 2)], [true, false, true, false]);
  assert.deepEqual([stays("a", 1, ""), stays("a", 2, "")], [true, false], "an older release wrote an empty file");
});
