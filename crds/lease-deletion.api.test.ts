import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { type ControlPlane, startControlPlane, whyNoControlPlane } from "../lib/kube/testing/control-plane/index.ts";
import { until } from "../lib/kube/testing/until.ts";
import { complaint, createNamespaces } from "./testing/index.ts";

// Runs the Kubernetes controllers, so that namespaces are really deleted.
const skip = whyNoControlPlane({ cluster: true }) ?? false;
const controllers = "--as=system:serviceaccount:quorate:quorate-controllers";
const refusal = /without the Lease "quorate-agent-n1" nothing starts on node "n1", .* delete ClusterNode "n1"/s;

describe("the Lease of a node", { skip }, () => {
  let controlPlane: ControlPlane;
  before(async () => {
    controlPlane = await startControlPlane({ cluster: true });
    await createNamespaces(controlPlane, ["lab", "ends"]);
    await apply([
      {
        apiVersion: "rbac.authorization.k8s.io/v1",
        kind: "ClusterRoleBinding",
        metadata: { name: "controllers-may-delete" },
        roleRef: { apiGroup: "rbac.authorization.k8s.io", kind: "ClusterRole", name: "cluster-admin" },
        subjects: [{ kind: "ServiceAccount", name: "quorate-controllers", namespace: "quorate" }],
      },
      lease("quorate-agent-n1", "lab"),
      lease("quorate-agent-n1", "ends"),
      lease("of-something-else", "lab"),
    ]);
    await controlPlane.kubectl(["apply", "-f", join(import.meta.dirname, "admission", "lease-deletion.yaml")]);
    // An admission policy comes into force a moment after it is accepted.
    const refused = async () => (await remove("quorate-agent-n1", "--dry-run=server")) !== undefined;
    await until("the policy is in force", refused);
  });
  after(() => controlPlane?.stop());

  const apply = (items: object[]) =>
    controlPlane.kubectl(["apply", "-f", "-"], { input: JSON.stringify({ apiVersion: "v1", kind: "List", items }) });
  const remove = (name: string, ...more: string[]) =>
    complaint(controlPlane, ["delete", "lease", name, "-n", "lab", ...more]);

  it("cannot be deleted even by an administrator, and the error gives the remedy", async () => {
    assert.match((await remove("quorate-agent-n1")) ?? "(accepted)", refusal);
  });

  it("is also protected from a bulk deletion", async () => {
    const collection = "/apis/coordination.k8s.io/v1/namespaces/lab/leases";
    assert.match((await complaint(controlPlane, ["delete", "--raw", collection])) ?? "(accepted)", refusal);
  });

  it("is protected, unlike other Leases", async () => {
    await apply([lease("of-something-else", "lab")]);
    assert.equal(await remove("of-something-else"), undefined);
  });

  it("is deleted by the controllers, with its node", async () => {
    assert.equal(await remove("quorate-agent-n1", controllers), undefined);
  });

  it("is deleted with its namespace", async () => {
    assert.equal(await complaint(controlPlane, ["delete", "namespace", "ends", "--wait", "--timeout=120s"]), undefined);
  });
});

function lease(name: string, namespace: string): object {
  return { apiVersion: "coordination.k8s.io/v1", kind: "Lease", metadata: { name, namespace }, spec: {} };
}
