import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { pino } from "pino";
import { agentClient } from "../../../charts/quorate/testing.ts";
import { CLUSTER_NODES, type ClusterNode, nodeLeaseName } from "../../../crds/index.ts";
import { createNamespaces, startApi } from "../../../crds/testing/index.ts";
import { systemClock } from "../../../lib/clock.ts";
import { KubeClient, LEASES } from "../../../lib/kube/index.ts";
import { type ControlPlane, whyNoControlPlane } from "../../../lib/kube/testing/control-plane/index.ts";
import { HostAssignment } from "./host-assignment.ts";

const skip = whyNoControlPlane() ?? false;
const LABEL = "quorate.dev/cluster-namespace";

describe("the assignment of a host, with an agent's rights", { skip }, () => {
  let controlPlane: ControlPlane;
  let client: KubeClient;
  let assignment: HostAssignment;
  let nodes: readonly ClusterNode[] = [];

  const reconcile = async () => {
    nodes = (await client.list(CLUSTER_NODES, { fieldSelector: "metadata.name=n1" })).items;
  };
  const chosen = async () => {
    await reconcile();
    const node = await assignment.choose();
    await reconcile();
    return node?.metadata.namespace;
  };
  const said = (namespace: string) => {
    const node = nodes.find(({ metadata }) => metadata.namespace === namespace);
    const condition = node?.status?.conditions?.find(({ type }) => type === "HostAssigned");
    return condition && `${condition.status} ${condition.reason}: ${condition.message}`;
  };

  before(async () => {
    controlPlane = await startApi();
    client = KubeClient.fromKubeconfig(controlPlane.kubeconfig);
    await createNamespaces(controlPlane, ["lab", "greedy"]);
    const items = [
      { apiVersion: "v1", kind: "Node", metadata: { name: "n1" } },
      ...["greedy", "lab"].map((namespace) => ({
        apiVersion: "quorate.dev/v1alpha1",
        kind: "ClusterNode",
        metadata: { name: "n1", namespace },
        spec: {},
      })),
    ];
    await controlPlane.kubectl(["apply", "-f", "-"], {
      input: JSON.stringify({ apiVersion: "v1", kind: "List", items }),
    });
    assignment = new HostAssignment({
      client: await agentClient(controlPlane, "lab", "n1"),
      clock: systemClock,
      log: pino({ level: "silent" }),
      node: "n1",
      configured: undefined,
      nodes: () => nodes,
    });
  });
  after(() => controlPlane?.stop());

  it("is absent without the label, and every ClusterNode shows the command", async () => {
    assert.equal(await chosen(), undefined);
    for (const namespace of ["greedy", "lab"])
      assert.match(
        said(namespace) ?? "",
        new RegExp(`^False HostNotAssigned: .*kubectl label node n1 ${LABEL}=${namespace}$`),
      );
  });

  it("follows the label", async () => {
    await controlPlane.kubectl(["label", "node", "n1", `${LABEL}=lab`]);
    assert.equal(await chosen(), "lab");
    assert.equal(
      said("lab"),
      'True HostClaimedElsewhere: host n1 serves this cluster. There is a ClusterNode "n1" in namespace "greedy", too, which does not get the host; delete the one that is wrong',
    );
    assert.match(said("greedy") ?? "", /^False HostClaimedElsewhere: host n1 serves the cluster in namespace "lab"/);
  });

  it("persists while the node's Lease is held, whatever the label", async () => {
    await client.create(LEASES, { metadata: { name: nodeLeaseName("n1"), namespace: "lab" }, spec: {} });
    await controlPlane.kubectl(["label", "node", "n1", `${LABEL}=greedy`, "--overwrite"]);
    assert.equal(await chosen(), "lab");
    await client.delete(LEASES, { name: nodeLeaseName("n1"), namespace: "lab" });
    await client.delete(CLUSTER_NODES, { name: "n1", namespace: "lab" });
    assert.equal(await chosen(), "greedy");
    assert.equal(said("greedy"), "True HostAssigned: host n1 serves this cluster", "nobody else claims it any more");
  });

  it("reports both names when the ClusterNode has a variant of the host's name", async () => {
    const node = "n1.example.com";
    await controlPlane.kubectl(["apply", "-f", "-"], {
      input: JSON.stringify({
        apiVersion: "v1",
        kind: "Node",
        metadata: { name: node, labels: { [LABEL]: "greedy" } },
      }),
    });
    const lines: string[] = [];
    const other = new HostAssignment({
      client: await agentClient(controlPlane, "greedy", node),
      clock: systemClock,
      log: pino({}, { write: (line: string) => void lines.push(line) }),
      node,
      configured: undefined,
      nodes: () => [],
    });
    for (const _ of [1, 2]) assert.equal(await other.choose(), undefined);
    assert.equal(lines.length, 1, "once a minute");
    assert.match(
      JSON.parse(lines[0] ?? "").msg,
      /^this host is "n1\.example\.com", and namespace "greedy" has a ClusterNode "n1" instead; .* apply one named "n1\.example\.com"$/,
    );
  });
});
