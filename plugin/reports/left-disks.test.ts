import assert from "node:assert/strict";
import { test } from "node:test";
import { leftDisks } from "./left-disks.ts";

function shown({ suspend = true, lossless = false, role = "Own", lastNodeName = "n2" } = {}) {
  const metadata = { name: "web1", namespace: "lab", uid: "u1" };
  return leftDisks({
    guests: [{ metadata, status: { vmid: 100, lastNodeName } }],
    resources: [{ metadata, status: { lastFailover: { sourceNodeName: "n1", startTime: "then", lossless } } }],
    jobs: [{ metadata: {}, spec: { guestName: "web1", suspend }, status: { targetNodeName: "n1" } }],
    inventories: [{ metadata: { name: "n1" }, status: { disks: [{ vmid: 100, uid: "u1", role }] } }],
  }).map(({ conditions }) => conditions[0].message);
}

test("the disks that a lossy failover left are a problem while no job will make a recovery point of them", () => {
  assert.match(shown().join(), /^its old disks on n1 may hold writes .* resume a ReplicationJob to n1/);
  for (const other of [{ suspend: false }, { lossless: true }, { role: "Copy" }, { lastNodeName: "n1" }])
    assert.deepEqual(shown(other), []);
});
