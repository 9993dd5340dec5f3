import assert from "node:assert/strict";
import { test } from "node:test";
import { restoreSnapshot } from "./actions.ts";

test("a refused restore names the lock's holder, and a snapshot that is not taken", async () => {
  const guest = { status: { state: "Running", lockHolder: { message: "web1 is busy: migration to n2" } } };
  const items = [{ metadata: { name: "a" }, spec: { guestName: "web1" } }];
  const at = { namespace: "lab", client: { get: async () => guest, list: async () => ({ items }) } };
  await assert.rejects(restoreSnapshot(at, ["web1", "a"], {}), {
    reason: "NotStopped",
    message: /^web1 is busy: migration to n2\na has not been taken yet\nweb1 is not stopped; first: /,
  });
});
