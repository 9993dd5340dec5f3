import assert from "node:assert/strict";
import { test } from "node:test";
import { clone, restoreSnapshot } from "./actions.ts";

test("a refused restore names the lock's holder, and a snapshot that is not taken", async () => {
  const guest = { status: { state: "Running", lockHolder: { message: "web1 is busy: migration to n2" } } };
  const items = [{ metadata: { name: "a" }, spec: { guestName: "web1" } }];
  const at = { namespace: "lab", client: { get: async () => guest, list: async () => ({ items }) } };
  await assert.rejects(restoreSnapshot(at, ["web1", "a"], {}), {
    reason: "NotStopped",
    message: /^web1 is busy: migration to n2\na has not been taken yet\nweb1 is not stopped; first: /,
  });
});

test("a clone is created on the storage that the snapshot has moved to", async () => {
  const spec = (storageName) => ({ machine: {}, volumes: [{ name: "root", storageName, size: "1Gi" }] });
  const guest = { spec: spec("third"), status: { volumes: [{ name: "root", storageName: "fast" }] } };
  const status = { definition: spec("tank"), nodeName: "n1", nodeNames: ["n1"] };
  const snapshot = { metadata: { name: "a" }, spec: { guestName: "web1" }, status };
  const created = [];
  const client = {
    get: async ({ kind }, { name }) => (kind === "GuestSnapshot" ? snapshot : name === "web1" ? guest : undefined),
    list: async () => ({ items: [snapshot] }),
    create: async (_type, object) => created.push(object),
  };
  await clone({ namespace: "lab", client }, "a", "copy", { wait: false });
  assert.equal(created[0].spec.volumes[0].storageName, "fast");
});
