import assert from "node:assert/strict";
import { test } from "node:test";
import { systemClock as clock } from "../../../lib/clock.ts";
import { SourcesStatus } from "./volume-status.ts";

/** @returns the status of a guest that has had the volume `old` */
async function written(volumeSources) {
  const guest = {
    metadata: { name: "web1", namespace: "lab", uid: "u1" },
    spec: { volumes: [{ name: "root" }, { name: "old", source: { snapshotName: "s", volumeName: "root" } }] },
    status: { nodeName: "n1", volumes: [{ name: "root" }, { name: "old" }], volumeSources },
  };
  const writes = [];
  const client = { applyStatus: async (_, { status }) => writes.push(status) && guest };
  await new SourcesStatus({ node: "n1", clock, client }, guest).write();
  return writes[0];
}

test("a volume that the guest got without its fill has failed", async () => {
  for (const before of [undefined, [{ name: "old", state: "Filling", nodeName: "n2" }]]) {
    const { volumeSources, conditions } = await written(before);
    assert.deepEqual([volumeSources[0].state, conditions[0].status], ["Failed", "False"]);
    assert.match(conditions[0].message, /^volume "old" was not filled: .*creates it empty.*another name/);
  }
});

test("a volume that was filled on another node stays filled", async () => {
  const { conditions } = await written([{ name: "old", state: "Filled", nodeName: "n2" }]);
  assert.equal(conditions[0].status, "True");
});
