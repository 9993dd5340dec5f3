import assert from "node:assert/strict";
import { test } from "node:test";
import { DATA_LOSS_ANNOTATION, type HAResource } from "../../crds/index.ts";
import { consent } from "./consent.ts";

test("a consent to older data is given to a guest that waits for it, for this recovery", async () => {
  const patches: object[] = [];
  const volumes = [{ name: "root", storageName: "tank" }];
  const guest = { spec: { volumes }, status: { lastNodeName: "n1", startTime: "start" } };
  const storages = [
    { name: "tank", failureTime: "failure" },
    { name: "other", failureTime: "unrelated" },
  ];
  const inventory = { metadata: { name: "n1" }, status: { storages } };
  const clientFor = (reason: string, state = "Recovery") => {
    const conditions = [{ type: "Fresh", status: "False", reason, message: "the copy on n2 is 5m old" }];
    const status = { state, nodeName: "n1", command: { uid: "c7" }, conditions };
    const resource = { metadata: { name: "web1", namespace: "lab", uid: "r1" }, status } as unknown as HAResource;
    const client = {
      get: async ({ kind }) => ({ HAResource: resource, Guest: guest, DiskInventory: inventory })[kind],
      mergePatch: async (_: unknown, __: unknown, patch: object) => void patches.push(patch),
    };
    return client as unknown as Parameters<typeof consent>[0];
  };
  await assert.rejects(consent(clientFor("NoCopy"), "lab", "web1"), { reason: "NoConsentNeeded" });
  assert.match(await consent(clientFor("ConsentNeeded"), "lab", "web1"), /^web1: fails over to a copy/);
  await consent(clientFor("ConsentNeeded", "Started"), "lab", "web1");
  const given = (value) => ({ metadata: { uid: "r1", annotations: { [DATA_LOSS_ANNOTATION]: value } } });
  assert.deepEqual(patches, [given("c7"), given("start failure")]);
});
