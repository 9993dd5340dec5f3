import assert from "node:assert/strict";
import { test } from "node:test";
import { ConflictError } from "../../../lib/kube/index.ts";
import { reachOf, replicated, updateStatus } from "./snapshot-status.ts";

test("a copy that has skipped a snapshot does not count as having it", () => {
  const sets = [{ name: "user" }, { name: "run" }];
  const reported = (copy) => {
    const status = { targetNodeName: "n2", copies: [{ nodeName: "n2", snapshotName: "run", ...copy }] };
    const reach = reachOf(sets[0], sets, [{ spec: {}, status }], "n1");
    return [reach.nodeNames.join(), replicated(reach).reason];
  };
  assert.deepEqual(reported({}), ["n1,n2", "Replicated"]);
  assert.deepEqual(reported({ missingSnapshotNames: ["user"] }), ["n1", "DataMissing"]);
});

test("a delayed status write is dropped once another node has the GuestSnapshot", async () => {
  const on = (nodeName, resourceVersion) => ({
    metadata: { name: "s", uid: "u", resourceVersion },
    status: { nodeName },
  });
  const write = (latest) => {
    const applyStatus = async (_, { metadata }) => {
      if (metadata.resourceVersion === "1") throw new ConflictError({ class: "transient", reason: "Conflict" }, "", []);
    };
    const parts = { node: "n1", client: { applyStatus, get: async () => latest } };
    return updateStatus(parts, on("n1", "1"), { snapshotName: "user" });
  };
  await write(on("n1", "2"));
  await assert.rejects(write(on("n2", "2")), ConflictError);
});
