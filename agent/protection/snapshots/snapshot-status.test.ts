import assert from "node:assert/strict";
import { test } from "node:test";
import { reachOf, replicated } from "./snapshot-status.ts";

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
