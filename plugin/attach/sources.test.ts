import assert from "node:assert/strict";
import { test } from "node:test";
import { attachPoint } from "./sources.ts";

/** @returns the volume that the Guest gets */
async function attached(node, flags = {}) {
  const root = { name: "root", storageName: "tank", size: "8Gi" };
  const objects = {
    RecoveryPoint: { spec: { location: { node } }, status: { guestName: "web", volumeName: "root" } },
    Guest: { metadata: { name: "web" }, spec: { machine: {}, volumes: [root] }, status: { nodeName: "n1" } },
  };
  const cluster = { metadata: { name: "lab" }, spec: { storages: [{ name: "tank", type: "ZFS" }] } };
  let volumes = [];
  const client = {
    get: async ({ kind }) => objects[kind],
    list: async ({ kind }) => ({ items: kind === "Cluster" ? [cluster] : [] }),
    mergePatch: async (_type, _key, { spec }) => ({ volumes } = spec),
  };
  await attachPoint({ client, namespace: "lab" }, "kept", { attachTo: "web", wait: false, ...flags });
  assert.deepEqual(volumes[0], root);
  return volumes[1];
}

test("a recovery point is attached as a further volume, to a guest on its node", async () => {
  const { name, size, source } = await attached("n1");
  assert.deepEqual([name, size, source], ["restored-root", "8Gi", { recoveryPointName: "kept" }]);
  await assert.rejects(attached("n2"), /n2/);
  await assert.rejects(attached("n1", { volume: "data" }), /has no volume "data"/);
});
