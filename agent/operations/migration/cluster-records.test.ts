import assert from "node:assert/strict";
import { test } from "node:test";
import { ConflictError } from "../../../lib/kube/index.ts";
import { clusterRecords } from "./cluster-records.ts";

const guest = { metadata: { name: "web", uid: "u", generation: 1, resourceVersion: "1" }, status: { nodeName: "n1" } };

async function reserveAfter(status, metadata = {}) {
  const stored = {
    metadata: { ...guest.metadata, ...metadata, resourceVersion: "2" },
    status: { ...guest.status, ...status },
  };
  const mergePatch = async (_type, _key, patch) => {
    if (patch.metadata.resourceVersion !== "2") throw new ConflictError("Conflict", "outdated", []);
    Object.assign(stored.status, patch.status);
  };
  await clusterRecords({ node: "n1", client: { get: async () => stored, mergePatch } }, {}).reserve(guest, 3);
  return stored.status.reservedRun;
}

test("a run is reserved after an unrelated write to the Guest, but not after a change of its node, runs or spec", async () => {
  assert.equal(await reserveAfter({ addresses: ["192.0.2.1"] }), 3);
  for (const change of [[{ nodeName: "n2" }], [{ reservedRun: 3 }], [{}, { generation: 2 }], [{}, { uid: "v" }]])
    await assert.rejects(reserveAfter(...change), /changed while its migration began/);
});
