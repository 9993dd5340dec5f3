import assert from "node:assert/strict";
import { test } from "node:test";
import { exportObjects } from "./export.ts";

test("an export during a storage move names the storage that the disk is on", async () => {
  const guest = {
    metadata: { name: "web", uid: "u" },
    spec: { volumes: [{ name: "root", storageName: "fast", size: "1Gi" }] },
    status: { volumes: [{ name: "root", storageName: "tank" }] },
  };
  const [exported] = await exportObjects(async ({ kind }) => (kind === "Guest" ? [guest] : []));
  assert.deepEqual(exported.spec.volumes, [{ name: "root", storageName: "tank", size: "1Gi" }]);
});
