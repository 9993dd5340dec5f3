import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { controllersClient, RELEASE_NAMESPACE } from "../../charts/quorate/testing.ts";
import {
  CLUSTER_NODES,
  CLUSTERS,
  GUESTS,
  HA_GROUPS,
  HA_RESOURCES,
  HA_RULES,
  MIGRATIONS,
  REPLICATION_JOBS,
} from "../../crds/index.ts";
import { systemClock } from "../../lib/clock.ts";
import { KubeClient, type KubeObject, type ResourceType } from "../../lib/kube/index.ts";
import { type ControlPlane, whyNoControlPlane } from "../../lib/kube/testing/control-plane/index.ts";
import { processLog } from "../../lib/log.ts";
import { Controllers } from "../controllers.ts";
import { applyAll, condition, eventually, FakeAgent, FakeRing, must, startApi } from "../membership/testing/index.ts";

const skip = whyNoControlPlane() ?? false;
const namespace = "lab";
const NONE = "False ClusterNotFound";
const readyOf = (object: KubeObject) => condition(object as Parameters<typeof condition>[0], "Ready");

describe("objects that are there before their Cluster", { skip }, () => {
  let controlPlane: ControlPlane;
  let client: KubeClient;
  let controllers: Controllers;
  let agent: FakeAgent | undefined;
  let leads: Promise<void>;
  const end = new AbortController();
  const readyIs = <T extends KubeObject>(type: ResourceType<T>, name: string, wanted: string) =>
    eventually(
      `${type.kind} ${name}`,
      () => must(client, type, namespace, name),
      (object) => assert.equal(readyOf(object), wanted),
    );
  const guest = (name: string) => [
    { kind: "Guest", metadata: { name }, spec: { service: { unit: `${name}.service` } } },
    { kind: "HAResource", metadata: { name }, spec: {} },
  ];

  before(async () => {
    controlPlane = await startApi();
    client = KubeClient.fromKubeconfig(controlPlane.kubeconfig);
    await controlPlane.kubectl(["create", "namespace", namespace]);
    controllers = new Controllers({
      client: await controllersClient(controlPlane),
      clock: systemClock,
      log: processLog("test"),
      identity: "test",
      releaseNamespace: RELEASE_NAMESPACE,
      only: ["membership", "guests", "ha", "replication"],
    });
    await controllers.start();
    leads = controllers.lead({ identity: "test", incarnation: "1", mayAct: () => true, signal: end.signal });
  });
  after(async () => {
    end.abort();
    await leads;
    await agent?.stop();
    await controllers?.stop();
    await controlPlane?.stop();
  });

  it("report at the first reconcile that there is no cluster, whatever their kind", async () => {
    await applyAll(controlPlane, namespace, [
      { kind: "ClusterNode", metadata: { name: "n1" }, spec: {} },
      ...guest("web"),
      { kind: "HAGroup", metadata: { name: "dc" }, spec: { nodes: [{ name: "n1" }] } },
      {
        kind: "HARule",
        metadata: { name: "fast" },
        spec: { nodeAffinity: { guestNames: ["web"], nodes: [{ name: "n1" }] } },
      },
      { kind: "Migration", metadata: { name: "move" }, spec: { guestName: "web", targetNodeName: "n2" } },
      { kind: "ReplicationJob", metadata: { name: "web.n2" }, spec: { guestName: "web", targetNodeName: "n2" } },
    ]);
    await readyIs(CLUSTER_NODES, "n1", NONE);
    await readyIs(GUESTS, "web", NONE);
    await readyIs(HA_RESOURCES, "web", NONE);
    await readyIs(HA_GROUPS, "dc", NONE);
    await readyIs(HA_RULES, "fast", NONE);
    await eventually(
      "the Migration",
      async () => condition(await must(client, MIGRATIONS, namespace, "move"), "Succeeded"),
      (succeeded) => assert.equal(succeeded, "Unknown ClusterNotFound"),
    );
    await readyIs(REPLICATION_JOBS, "web.n2", NONE);
    const { stdout } = await controlPlane.kubectl(["get", "haresource", "web", "-n", namespace, "-o", "wide"]);
    assert.match(stdout, /False +Queued .*no Cluster in namespace "lab"; apply one first/);
  });

  it("keep a guest's record from a deleted Cluster", async () => {
    await applyAll(controlPlane, namespace, guest("old"));
    const ready = {
      type: "Ready",
      status: "True",
      reason: "Started",
      message: "",
      lastTransitionTime: "2026-01-01T00:00:00Z",
    };
    const record = { state: "Started", nodeName: "n1", guarded: true, command: { uid: "1.1", action: "Start" } };
    const how = { fieldManager: "quorate-ha", force: true };
    const metadata = { namespace, name: "old" };
    await client.applyStatus(HA_RESOURCES, { metadata, status: { ...record, conditions: [ready] } } as never, how);
    await readyIs(HA_RESOURCES, "old", NONE);
    const seen = await must(client, HA_RESOURCES, namespace, "old");
    const { state, nodeName, guarded, command } = seen.status ?? {};
    assert.deepEqual({ state, nodeName, guarded, command }, record);
  });

  it("are reconciled once it is adopted, and lose their waiting status", async () => {
    await applyAll(controlPlane, namespace, [
      { kind: "Cluster", metadata: { name: "lab" }, spec: { links: [{ network: "10.6.0.0/24" }] } },
    ]);
    agent = new FakeAgent({ client, ring: new FakeRing(), namespace, node: "n1", addresses: ["10.6.0.1/24"] });
    await eventually(
      "the guest is taken under HA",
      () => must(client, HA_RESOURCES, namespace, "web"),
      (object) => {
        const { state, nodeName: node, message } = object.status ?? {};
        assert.deepEqual([state, node, message], ["Started", "n1", undefined]);
        assert.equal(readyOf(object), "False NotAnswered");
      },
      60_000,
    );
    await eventually(
      "the cluster guards",
      () => must(client, CLUSTERS, namespace, "lab"),
      (object) => assert.equal(condition(object, "Armed"), "True Armed"),
    );
    await readyIs(HA_GROUPS, "dc", "True NodesExist");
    await readyIs(HA_RULES, "fast", "True InForce");
  });
});
