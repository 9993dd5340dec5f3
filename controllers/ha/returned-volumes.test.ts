import assert from "node:assert/strict";
import { test } from "node:test";
import { limitByReturn } from "./returned-volumes.ts";

test("while a synchronous copy lacks a returned volume, only data of the last session need no consent", () => {
  const volumes = [{ name: "data", storageName: "tank", replicate: true }];
  const status = { lastNodeName: "n1", volumes, synchronous: { id: "s", targetNodeName: "n2" } };
  const guest = { metadata: {}, spec: { volumes }, status };
  const limit = (volumeNames, copy) => {
    const jobs = [{ status: { copies: [{ nodeName: "n2", volumeNames }] } }];
    return limitByReturn(guest, jobs, { n3: { is: "Older", time: 5, ...copy } }, { spec: {} })?.oldestData;
  };
  assert.deepEqual(
    [limit([], { sessionId: "s" }), limit([], { includedSessionIds: ["s"] }), limit(["data"], {})],
    [Infinity, 5, undefined],
  );
});

test("older data need consent if only the storage of an empty volume bars the synchronous target", () => {
  const [root, added] = [
    { name: "root", storageName: "tank" },
    { name: "new", storageName: "fast" },
  ];
  const status = { lastNodeName: "n1", volumes: [root], synchronous: { id: "s", targetNodeName: "n2" } };
  const guest = { metadata: {}, spec: { volumes: [root, added] }, status };
  const limit = (is, volume) => limitByReturn(guest, [], { n2: { is, volume } }, { spec: {} })?.oldestData;
  assert.deepEqual([limit("NoStorage", added), limit("StorageFailed", root)], [Infinity, undefined]);
});
