import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { pino } from "pino";
import { controllersClient } from "../../charts/quorate/testing.ts";
import {
  CLUSTER_NODES,
  CLUSTERS,
  GUESTS as GUESTS_TYPE,
  HA_RESOURCES,
  type KubeObject,
  REPLICATION_JOBS,
  type ReplicationJob,
  type ResourceType,
} from "../../crds/index.ts";
import { systemClock } from "../../lib/clock.ts";
import { KubeClient } from "../../lib/kube/index.ts";
import { type ControlPlane, whyNoControlPlane } from "../../lib/kube/testing/control-plane/index.ts";
import { applyAll, eventually, startApi } from "../membership/testing/index.ts";
import { type RunningController, runController } from "../runtime/index.ts";
import { policyController } from "./controller.ts";
import { EXAMPLE_POLICIES, manyGuests } from "./testing/many-guests.ts";

const skip = whyNoControlPlane() ?? false;
/** `make bench` has 300 of them. */
const GUESTS = 30;
const NODES = ["n1", "n2", "n3", "n4", "n5"];
const namespace = "lab";

describe(`${GUESTS} guests by the policies of the example`, { skip }, () => {
  let controlPlane: ControlPlane;
  let client: KubeClient;
  let controller: RunningController;

  const list = async <T extends KubeObject>(type: ResourceType<T>) => (await client.list(type, { namespace })).items;
  const jobs = (what: string, check: (found: readonly ReplicationJob[]) => void) =>
    eventually(what, () => list(REPLICATION_JOBS), check);
  const says = async <T extends KubeObject>(type: ResourceType<T>, name: string, status: object) => {
    await client.mergePatch(type, { namespace, name }, { status }, { fieldManager: "test", subresource: "status" });
  };
  const holds = (type: string) => ({
    conditions: [{ type, status: "True", reason: "R", message: "", lastTransitionTime: "2026-01-01T00:00:00Z" }],
  });

  before(async () => {
    controlPlane = await startApi();
    client = KubeClient.fromKubeconfig(controlPlane.kubeconfig);
    await controlPlane.kubectl(["create", "namespace", namespace]);
    const storages = [{ name: "tank", type: "ZFS", dataset: "tank/guests" }];
    const nodes = NODES.map((name, index) => ({
      kind: "ClusterNode",
      metadata: { name, labels: { rack: `r${index % 3}` } },
      spec: {},
    }));
    const cluster = {
      kind: "Cluster",
      metadata: { name: "lab" },
      spec: { links: [{ network: "10.6.0.0/24" }], storages },
    };
    await applyAll(controlPlane, namespace, [cluster, ...nodes]);
    await says(CLUSTERS, "lab", holds("Adopted"));
    for (const name of NODES) await says(CLUSTER_NODES, name, holds("AgentReady"));
    const parts = {
      client: await controllersClient(controlPlane),
      clock: systemClock,
      log: pino({ level: "silent" }),
    };
    controller = await runController(policyController(), parts);
  });
  after(async () => {
    await controller?.stop();
    await controlPlane?.stop();
  });

  it("are under HA and have their jobs after one apply", async () => {
    const guests = manyGuests(GUESTS);
    await applyAll(controlPlane, namespace, [...EXAMPLE_POLICIES, ...guests]);
    // As the guests controller places them.
    for (const [n, { metadata }] of guests.entries())
      await says(GUESTS_TYPE, metadata.name, { nodeName: NODES[n % 5] });
    await jobs("a job for each copy", (found) => assert.equal(found.length, GUESTS));
    const resources = () => list(HA_RESOURCES);
    await eventually("an HAResource for each", resources, (found) => assert.equal(found.length, GUESTS));
  });

  it("follow a policy that is edited", async () => {
    const gold = EXAMPLE_POLICIES.find(({ metadata }) => metadata.name === "gold");
    await applyAll(controlPlane, namespace, [{ ...gold, spec: { ...gold?.spec, schedule: "*/10" } }]);
    await jobs("the new schedule", (found) =>
      assert.equal(found.filter(({ spec }) => spec.schedule === "*/10").length, (2 * GUESTS) / 3),
    );
  });

  it("have copies elsewhere before a node leaves", async () => {
    const targets = (found: readonly ReplicationJob[]) => found.filter(({ spec }) => spec.targetNodeName === "n5");
    const before = await list(REPLICATION_JOBS);
    const leaving = targets(before).length;
    assert.ok(leaving > 0);
    const detach = JSON.stringify({ spec: { detach: { confirm: "n5" } } });
    await controlPlane.kubectl(["patch", "clusternode", "n5", "-n", namespace, "--type=merge", "-p", detach]);
    await jobs("a new job for each", (found) => assert.equal(found.length, before.length + leaving));
    const guests = new Set(targets(before).map(({ spec }) => spec.guestName));
    for (const { metadata, spec } of await list(REPLICATION_JOBS)) {
      if (!guests.has(spec.guestName) || spec.targetNodeName === "n5") continue;
      const [nodeName, now] = [spec.targetNodeName, new Date().toISOString()];
      await says(REPLICATION_JOBS, metadata.name, {
        sourceNodeName: NODES[Number(spec.guestName.slice(1)) % 5],
        targetNodeName: nodeName,
        nextSyncTime: "2099-01-01T00:00:00Z",
        copies: [{ nodeName, snapshotName: "s", creationTime: now }],
        ...holds("Ready"),
      });
    }
    await jobs("no job to the node", (found) =>
      assert.deepEqual([targets(found).length, found.length], [0, before.length]),
    );
  });
});
