import assert from "node:assert/strict";
import { test } from "node:test";
import { QuorateError } from "../../../lib/errors.ts";
import { failedChange } from "./device-faults.ts";

const messageOf = (reason, text) =>
  failedChange('network "lan"', "is not added", new QuorateError(reason, text)).message;

test("a failed change names its device once, and advises a restart only if that can help", () => {
  assert.equal(
    messageOf("BridgeMissing", 'network "lan": no bridge br9'),
    'network "lan" is not added: no bridge br9. A restart does not help, and the guest may not start again',
  );
  for (const reason of ["StorageMissing", "NoSpace", "ImageMissing"])
    assert.doesNotMatch(messageOf(reason, "why"), /stop and start/, reason);
  assert.match(messageOf("QmpRefused", "the bus does not support hot-plug"), /stop and start the guest$/);
});
