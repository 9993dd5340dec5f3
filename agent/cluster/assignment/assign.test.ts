import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type AssignmentInput, assignHost } from "./assign.ts";

const assign = (input: Partial<AssignmentInput>) =>
  assignHost({ node: "n1", namespaces: ["lab"], given: undefined, held: [], ...input });

describe("a host", () => {
  it("serves the cluster that it is assigned to", () => {
    assert.deepEqual(assign({ given: "lab" }), { serves: "lab", refused: [] });
  });

  it("serves no cluster that merely names it, and explains how to assign it", () => {
    assert.deepEqual(assign({}), {
      serves: undefined,
      refused: [
        {
          namespace: "lab",
          reason: "HostNotAssigned",
          message:
            "host n1 is assigned to no cluster. With the right to change Kubernetes Nodes, run: kubectl label node n1 quorate.dev/cluster-namespace=lab",
        },
      ],
    });
  });

  it("is not assigned by the age of the ClusterNodes", () => {
    const { serves, refused } = assign({ namespaces: ["old", "lab"], given: "lab" });
    assert.equal(serves, "lab");
    assert.deepEqual(
      refused.map(({ namespace, reason }) => [namespace, reason]),
      [["old", "HostClaimedElsewhere"]],
    );
    assert.match(refused[0]?.message ?? "", /serves the cluster in namespace "lab"\. .*delete ClusterNode "n1" there/);
  });

  it("that is assigned to another cluster serves none until that cluster has a ClusterNode for it", () => {
    const { serves, refused } = assign({ given: "other" });
    assert.equal(serves, undefined);
    assert.match(
      refused[0]?.message ?? "",
      /to namespace "other", not to this one\. .*cluster-namespace=lab --overwrite$/,
    );
  });

  it("keeps serving its cluster when its label is removed or changed", () => {
    assert.equal(assign({ held: ["lab"] }).serves, "lab");
    assert.equal(assign({ namespaces: ["lab", "other"], given: "other", held: ["lab"] }).serves, "lab");
  });

  it("changes to the other cluster when its ClusterNode is gone", () => {
    assert.equal(assign({ namespaces: ["other"], given: "other", held: [] }).serves, "other");
  });

  it("without a label serves no other cluster after its ClusterNode is deleted", () => {
    assert.equal(assign({ namespaces: ["other"], held: ["lab"] }).serves, undefined);
  });
});
