import assert from "node:assert/strict";
import { test } from "node:test";
import { regressionOf } from "./lease-regression.ts";

const at = (bootId, milliseconds, epoch, uid = "lease") => ({ uid, epoch, beat: { bootId, milliseconds } });

for (const [what, after, expected] of [
  ["a renewal", at("second", 9000, 3), undefined],
  ["a reboot", at("third", 100, 4), undefined],
  ["a Lease that the next boot recreated", at("third", 100, 1, "recreated"), undefined],
  ["a backup of this boot", at("second", 100, 3), "from beat 7000 to 100"],
  ["a backup of an earlier boot", at("first", 9000, 2), "from epoch 3 to 2"],
])
  test(`${what} is ${expected ? "a" : "no"} regression`, () =>
    assert.equal(regressionOf(at("second", 7000, 3), after), expected));
