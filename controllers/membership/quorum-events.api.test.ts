import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { controllersClient, RELEASE_NAMESPACE } from "../../charts/quorate/testing.ts";
import { CLUSTER_NODES, CLUSTERS } from "../../crds/index.ts";
import { EVENTS, EventRecorder, KubeClient, LEASES } from "../../lib/kube/index.ts";
import { type ControlPlane, whyNoControlPlane } from "../../lib/kube/testing/control-plane/index.ts";
import type { RunningController } from "../runtime/index.ts";
import {
  applyAll,
  condition,
  eventually,
  FakeAgent,
  FakeRing,
  must,
  startApi,
  startMembership,
} from "./testing/index.ts";

const skip = whyNoControlPlane() ?? false;
const namespace = "lab";
const names = ["n1", "n2", "n3"];

describe("a cluster that loses its quorum", { skip }, () => {
  let controlPlane: ControlPlane;
  let client: KubeClient;
  let controller: RunningController;
  let events: EventRecorder;
  const ring = new FakeRing();
  const agents = new Map<string, FakeAgent>();

  const begin = async () => {
    const mine = await controllersClient(controlPlane);
    events = new EventRecorder({ client: mine, controller: "quorate.dev/controllers", instance: "c1" });
    controller = await startMembership({ client: mine, releaseNamespace: RELEASE_NAMESPACE, events });
  };
  const end = async () => {
    await controller?.stop();
    await events?.stop();
  };
  /** Silence counts only while the stream of Leases is alive. Real controllers keep it so by their own Lease. */
  const leader = { namespace, name: "leader" };
  const renewAsLeader = () =>
    client.mergePatch(
      LEASES,
      leader,
      { metadata: { annotations: { at: String(Date.now()) } } },
      { fieldManager: "test" },
    );
  const quorateIs = (wanted: string) =>
    eventually(
      `Quorate=${wanted}`,
      () => renewAsLeader().then(() => must(client, CLUSTERS, namespace, "lab")),
      (object) => assert.equal(condition(object, "Quorate"), wanted),
    );
  const told = async () =>
    (await client.list(EVENTS, { namespace })).items
      .filter(({ action }) => action === "WatchQuorum")
      .sort((a, b) => (String(a.eventTime) < String(b.eventTime) ? -1 : 1));
  const reasonsAre = (wanted: readonly string[]) =>
    eventually(`events ${wanted}`, told, (found) =>
      assert.deepEqual(
        found.map(({ reason, series }) => `${reason} ${series?.count ?? 1}`),
        wanted.map((reason) => `${reason} 1`),
      ),
    );

  before(async () => {
    controlPlane = await startApi();
    client = KubeClient.fromKubeconfig(controlPlane.kubeconfig);
    await controlPlane.kubectl(["create", "namespace", namespace]);
    await client.create(LEASES, { metadata: leader, spec: {} }, { fieldManager: "test" });
    await begin();
    await applyAll(controlPlane, namespace, [
      {
        kind: "Cluster",
        metadata: { name: "lab" },
        spec: { links: ["10.6.0.0/24", "10.6.1.0/24"].map((network) => ({ network })) },
      },
      ...names.map((name) => ({ kind: "ClusterNode", metadata: { name }, spec: {} })),
    ]);
    for (const [index, node] of names.entries()) {
      const addresses = [0, 1].map((link) => `10.6.${link}.${index + 1}/24`);
      agents.set(node, new FakeAgent({ client, ring, namespace, node, addresses }));
    }
    await quorateIs("True Quorate");
  });
  after(async () => {
    for (const agent of agents.values()) await agent.stop();
    await end();
    await controlPlane?.stop();
  });

  it("emits no event while it forms", async () => {
    assert.deepEqual(await told(), []);
  });

  it("names two hosts that cannot reach each other, and emits one event, whichever controllers lead", async () => {
    const deaf = async () =>
      (await client.list(EVENTS, { namespace })).items.filter(({ reason }) => reason === "HostsDeaf");
    const topologyIs = (wanted: string) =>
      eventually(
        `TopologySound=${wanted}`,
        () => must(client, CLUSTERS, namespace, "lab"),
        (object) => assert.equal(condition(object, "TopologySound"), wanted),
      );
    agents.get("n1")?.deafTo.add(3);
    agents.get("n3")?.deafTo.add(1);
    await topologyIs("False HostsDeaf");
    await end();
    await begin();
    const [event] = await eventually("an event", deaf, (found) => assert.equal(found.length, 1));
    assert.match(event?.note ?? "", /^n1 and n3 cannot reach each other on any link, n2 reaches both; /);
    for (const agent of agents.values()) agent.deafTo.clear();
    await topologyIs("True Sound");
    assert.deepEqual(
      (await deaf()).map(({ series }) => series?.count ?? 1),
      [1],
    );
  });

  it("is reported once, even across a restart of the controllers", async () => {
    await agents.get("n2")?.die();
    await agents.get("n3")?.die();
    await quorateIs("False NotQuorate");
    const [lost] = await reasonsAre(["QuorumLost"]);
    assert.equal(lost?.type, "Warning");
    assert.equal(lost?.regarding?.kind, "Cluster");
    assert.match(
      lost?.note ?? "",
      /corosync of n1.* last reported no quorum\): 1 of 3 votes, 2 needed; it waits for n\d, n\d; bring nodes back/,
    );
    await end();
    await begin();
    await quorateIs("False NotQuorate");
    for (const node of ["n2", "n3"]) agents.get(node)?.start();
    await quorateIs("True Quorate");
    const [, again] = await reasonsAre(["QuorumLost", "Quorate"]);
    assert.match(
      again?.note ?? "",
      /^the cluster is quorate again: (3 of 3 votes, 2 needed|2 of 3 votes, 2 needed; the loss of n1 or n[23] would end the quorum)$/,
    );
  });

  it("is reported as unknown when all agents fall silent while their corosync is quorate", async () => {
    await eventually(
      "all hosts say that they are quorate",
      async () => (await client.list(CLUSTER_NODES, { namespace })).items,
      (nodes) => assert.ok(nodes.every(({ status }) => status?.corosync?.quorate)),
    );
    for (const agent of agents.values()) await agent.stop();
    await quorateIs("Unknown NoReports");
    const found = await reasonsAre(["QuorumLost", "Quorate", "QuorumUnknown"]);
    assert.match(found[2]?.note ?? "", /no agent reports.*corosync-quorumtool -s/);
  });
});
