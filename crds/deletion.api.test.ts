import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import {
  type ControlPlane,
  kindsEstablished,
  startControlPlane,
  whyNoControlPlane,
} from "../lib/kube/testing/control-plane/index.ts";
import { until } from "../lib/kube/testing/until.ts";
import { complaint, createNamespaces } from "./testing/index.ts";

// Runs the Kubernetes controllers, so that namespaces are really deleted.
const skip = whyNoControlPlane({ cluster: true }) ?? false;
const controllers = "--as=system:serviceaccount:quorate:quorate-controllers";
const POLICIES = ["cluster-deletion", "namespace-deletion", "namespace-label", "migration-deletion", "revocations"];

describe("deletion protection", { skip }, () => {
  let controlPlane: ControlPlane;
  const run = (args: string[], input?: object) =>
    controlPlane.kubectl(args, input === undefined ? {} : { input: JSON.stringify(input) });
  const refusal = (...args: string[]) => complaint(controlPlane, args);
  const status = (namespace: string, value: object) =>
    run([
      ...["patch", "cluster", "lab", "-n", namespace, "--subresource=status", "--type=merge", "-p"],
      JSON.stringify({ status: value }),
    ]);
  const inUse = { config: { version: 7 }, nodes: { total: 3, online: 3, summary: "3/3" } };
  const armed = (isArmed: boolean, reason: string) => ({
    conditions: [
      {
        type: "Armed",
        status: isArmed ? "True" : "False",
        reason,
        message: "",
        lastTransitionTime: "2026-11-21T00:00:00Z",
      },
    ],
  });
  const label = (namespace: string) => run(["label", "namespace", namespace, "quorate.dev/in-use=true", "--overwrite"]);

  before(async () => {
    controlPlane = await startControlPlane({ cluster: true });
    await run(["apply", "--server-side", "-f", import.meta.dirname]);
    await kindsEstablished(controlPlane);
    const namespaces = ["lab", "disarmed", "fresh", "ends"];
    await createNamespaces(controlPlane, namespaces);
    await run(["apply", "-f", "-"], {
      apiVersion: "rbac.authorization.k8s.io/v1",
      kind: "ClusterRoleBinding",
      metadata: { name: "controllers-may-all" },
      roleRef: { apiGroup: "rbac.authorization.k8s.io", kind: "ClusterRole", name: "cluster-admin" },
      subjects: [{ kind: "ServiceAccount", name: "quorate-controllers", namespace: "quorate" }],
    });
    for (const namespace of namespaces)
      await run(["apply", "-f", "-"], {
        apiVersion: "quorate.dev/v1alpha1",
        kind: "Cluster",
        metadata: { name: "lab", namespace },
        spec: { links: [{ network: "10.6.0.0/24" }] },
      });
    for (const name of POLICIES) await run(["apply", "-f", join(import.meta.dirname, "admission", `${name}.yaml`)]);
    await status("lab", { ...inUse, ...armed(true, "Armed") });
    await label("lab");
    await run(["label", "namespace", "lab", "team=a"]);
    // An admission policy comes into force a moment after it is accepted.
    const tries = [
      ["delete", "cluster", "lab", "-n", "lab", "--dry-run=server"],
      ["delete", "namespace", "lab", "--dry-run=server"],
      ["label", "namespace", "lab", "other=1", "--dry-run=server", controllers],
    ];
    for (const args of tries)
      await until(`it is refused: ${args.join(" ")}`, async () => (await refusal(...args)) !== undefined);
  });
  after(() => controlPlane?.stop());

  it("refuses to delete a Cluster in use, and gives the remedy", async () => {
    assert.equal(
      (await refusal("delete", "cluster", "lab", "-n", "lab"))?.replace(/^.* denied request: /s, ""),
      'Cluster "lab" is in use (3/3 nodes online): without it nobody guards its guests, which run on. To take it down, disarm it first: ' +
        "kubectl quorate disarm ignore -n lab --wait. To delete it as it is: kubectl annotate cluster lab -n lab quorate.dev/allow-deletion=lab",
    );
  });

  it("lets only the plugin remove a revocation", async () => {
    const cluster = ["cluster", "lab", "-n", "lab"];
    await run(["annotate", ...cluster, "revoked.quorate.dev/0a1b=west", "other=1"]);
    const erase = ["patch", ...cluster, "--type=merge", "--dry-run=server", "-p", '{"metadata":{"annotations":null}}'];
    assert.match(
      await until("the refusal", () => refusal(...erase)),
      /would lose the annotation revoked.quorate.dev\/0a1b/,
    );
    assert.equal(await refusal("annotate", ...cluster, "other-"), undefined);
    assert.equal(
      await refusal("annotate", ...cluster, "revoked.quorate.dev/0a1b-", "--field-manager=quorate-plugin"),
      undefined,
    );
  });

  it("also refuses a bulk deletion", async () => {
    const collection = "/apis/quorate.dev/v1alpha1/namespaces/lab/clusters";
    assert.match((await refusal("delete", "--raw", collection)) ?? "(accepted)", /Cluster "lab" is in use/);
  });

  it("refuses to delete a namespace in use, and gives the remedy", async () => {
    assert.equal(
      (await refusal("delete", "namespace", "lab"))?.replace(/^.* denied request: /s, ""),
      'namespace "lab" holds a Quorate cluster that is in use: without its objects nobody guards its guests, which run on. To take it down, disarm it first: ' +
        "kubectl quorate disarm ignore -n lab --wait. To delete it as it is: kubectl annotate namespace lab quorate.dev/allow-deletion=lab",
    );
  });

  it("ignores a confirmation with another name", async () => {
    await run(["annotate", "namespace", "lab", "quorate.dev/allow-deletion=true"]);
    assert.match((await refusal("delete", "namespace", "lab")) ?? "(accepted)", /is in use/);
    await run(["annotate", "namespace", "lab", "quorate.dev/allow-deletion-"]);
  });

  it("exempts a Cluster that never had nodes or is disarmed", async () => {
    assert.equal(await refusal("delete", "cluster", "lab", "-n", "fresh"), undefined);
    await status("disarmed", { ...inUse, ...armed(false, "Disarming") });
    assert.match((await refusal("delete", "cluster", "lab", "-n", "disarmed")) ?? "(accepted)", /is in use/);
    await status("disarmed", { ...inUse, ...armed(false, "Disarmed") });
    assert.equal(await refusal("delete", "cluster", "lab", "-n", "disarmed"), undefined);
  });

  it("allows a confirmed deletion, including a namespace with its Cluster", async () => {
    await status("ends", { ...inUse, ...armed(true, "Armed") });
    await label("ends");
    await run(["annotate", "namespace", "ends", "quorate.dev/allow-deletion=ends"]);
    assert.equal(await refusal("delete", "namespace", "ends", "--wait", "--timeout=90s"), undefined);
    await run(["annotate", "cluster", "lab", "-n", "lab", "quorate.dev/allow-deletion=lab"]);
    assert.equal(await refusal("delete", "cluster", "lab", "-n", "lab"), undefined);
  });

  it("allows deleting a Migration, but warns if it is too late to cancel", async () => {
    await run(["apply", "-f", "-"], {
      apiVersion: "quorate.dev/v1alpha1",
      kind: "Migration",
      metadata: { name: "move", namespace: "fresh" },
      spec: { guestName: "web1", targetNodeName: "n2" },
    });
    const deletion = async (reason: string) => {
      const condition = {
        type: "Succeeded",
        status: "Unknown",
        reason,
        message: "",
        lastTransitionTime: "2026-11-21T00:00:00Z",
      };
      const patch = JSON.stringify({ status: { conditions: [condition] } });
      await run(["patch", "migration", "move", "-n", "fresh", "--subresource=status", "--type=merge", "-p", patch]);
      return (await run(["delete", "migration", "move", "-n", "fresh", "--dry-run=server"])).stderr;
    };
    assert.equal(await deletion("Moving"), "");
    assert.match(await deletion("Starting"), /^Warning: .*too late to cancel: guest "web1" belongs to n2 already/);
  });

  it("uses a label, which is all that the controllers may write to a namespace", async () => {
    const patch = (body: object) =>
      refusal("patch", "namespace", "lab", "--type=merge", "-p", JSON.stringify(body), controllers);
    assert.equal(await patch({ metadata: { labels: { "quorate.dev/in-use": null } } }), undefined);
    assert.equal(await patch({ metadata: { labels: { "quorate.dev/in-use": "true" } } }), undefined);
    const forbidden = /may set and remove the label quorate.dev\/in-use of namespace "lab", and change nothing else/;
    for (const metadata of [
      { labels: { "pod-security.kubernetes.io/enforce": "privileged" } },
      { labels: { team: null } },
      { annotations: { "quorate.dev/allow-deletion": "lab" } },
      { finalizers: ["quorate.dev/x"] },
    ])
      assert.match((await patch({ metadata })) ?? `(accepted ${JSON.stringify(metadata)})`, forbidden);
    assert.match((await refusal("create", "namespace", "more", controllers)) ?? "(accepted)", /change nothing else/);
    assert.match((await refusal("delete", "namespace", "fresh", controllers)) ?? "(accepted)", /change nothing else/);
  });
});
