import assert from "node:assert/strict";
import { test } from "node:test";
import { restoreInPlace } from "./restore-work.ts";

test("a restore whose agent was killed after it replaced the disks is sent to the copies before it completes", async () => {
  const sentFrom = async (nodeName: string, isAtRest: boolean, lastNodeName = nodeName, shared = false) => {
    const sent = [];
    const volumes = [{ name: "root", storageName: "tank" }];
    const guest = { metadata: { name: "web1" }, spec: { volumes }, status: { nodeName, lastNodeName, volumes } };
    const parts = {
      node: "n1",
      clock: { wallMs: () => 0 },
      client: { get: async () => guest },
      caches: { guest: () => guest },
      host: { readFile: async (path) => (path.endsWith("/restored/u") ? Buffer.from("100") : undefined) },
      storages: { of: () => ({ shared }) },
      locks: { isHeld: () => false },
      stopped: { isAtRest: async () => isAtRest },
      finalSync: async ({ metadata }) => void sent.push(metadata.name),
    };
    const restore = { metadata: { uid: "u" }, status: { guestName: "web1" } };
    assert.equal((await restoreInPlace(parts, restore, new AbortController().signal)).phase, "Completed");
    return sent;
  };
  assert.deepEqual(await sentFrom("n1", true), ["web1"]);
  assert.deepEqual(await sentFrom("n1", false), [], "it has been started since");
  assert.deepEqual(await sentFrom("n1", true, "n2", true), [], "it was moved here on a shared storage");
  await assert.rejects(sentFrom("n2", true), { reason: "WrongNode", message: /has left n1, .*restore again/ });
});

test("a restore in place of a running guest fails before it asks for the lock", async () => {
  const guest = { metadata: { name: "web1" }, spec: {}, status: { nodeName: "n1", state: "Running" } };
  const parts = {
    node: "n1",
    client: { get: async () => guest },
    host: { readFile: async () => undefined },
    caches: { guest: () => guest },
    locks: { acquire: () => assert.fail("a migration holds it") },
    stopped: { isAtRest: async () => false },
  };
  const restore = { metadata: { uid: "u" }, status: { guestName: "web1" } };
  await assert.rejects(restoreInPlace(parts, restore, new AbortController().signal), { reason: "NotStopped" });
});

test("a restore in place that the controllers have failed is not executed", async () => {
  const volumes = [{ name: "root", storageName: "tank", size: "1Gi" }];
  const status = { nodeName: "n1", lastNodeName: "n1", vmid: 100, volumes };
  const guest = {
    metadata: { name: "web1" },
    spec: { service: { unit: "web.service" }, resources: { memory: "1Gi" }, volumes },
    status,
  };
  let phase = "Running";
  const { signal } = new AbortController();
  const parts = {
    node: "n1",
    client: {
      get: async ({ kind }) =>
        ({ Restore: { metadata: {}, status: { phase } }, Guest: guest, HAResource: { spec: { state: "Stopped" } } })[
          kind
        ],
    },
    host: { readFile: async () => undefined },
    caches: { guest: () => guest, cluster: () => ({}) },
    locks: { acquire: async () => ({ signal, release() {}, [Symbol.dispose]() {} }) },
    storages: { of: () => ({}) },
    stopped: { isAtRest: async () => true },
  };
  const run = () => restoreInPlace(parts, { metadata: {}, spec: {}, status: { guestName: "web1" } }, signal);
  await assert.rejects(run(), { reason: "BackupNotFound" }, "an open one reads its backup");
  phase = "Failed";
  await assert.rejects(run(), { reason: "NotRestored", message: /has ended/ });
});
