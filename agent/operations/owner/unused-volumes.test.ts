import assert from "node:assert/strict";
import { test } from "node:test";
import { volumesOf } from "../../../crds/index.ts";
import { withoutUnusedGaps } from "./unused-volumes.ts";

test("an unused volume that a node lacks is recreated on the storage of its status, also during its move", async () => {
  const guest = {
    metadata: {},
    spec: { volumes: [{ name: "data", storageName: "new" }] },
    status: { volumes: [{ name: "data", storageName: "old", unused: true }] },
  };
  const storages = {
    localVolumes: () => [{ vmid: 100, volume: "data", storage: "old" }],
    of: () => ({ inspect: async () => [{ exists: false, versions: [] }] }),
  };
  const present = await withoutUnusedGaps(guest, { node: "n2", storages });
  assert.deepEqual([present.status.volumes, volumesOf(present)[0].storageName], [[], "old"]);
});
