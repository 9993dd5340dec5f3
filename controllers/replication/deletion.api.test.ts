import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { controllersClient } from "../../charts/quorate/testing.ts";
import { CLUSTER_NODES, CLUSTERS, GUESTS, REPLICATION_JOBS, type ReplicationJob } from "../../crds/index.ts";
import { systemClock } from "../../lib/clock.ts";
import { KubeClient } from "../../lib/kube/index.ts";
import { type ControlPlane, whyNoControlPlane } from "../../lib/kube/testing/control-plane/index.ts";
import { processLog } from "../../lib/log.ts";
import { applyAll, condition, eventually, must, startApi } from "../membership/testing/index.ts";
import { type RunningController, runController } from "../runtime/index.ts";
import { replicationController } from "./controller.ts";
import { COPIES_UNWANTED } from "./removal.ts";

const skip = whyNoControlPlane() ?? false;

/** No agent runs here, so the tests check the condition that permits removal. */
describe("the copies of a deleted job on a real API server", { skip }, () => {
  let controlPlane: ControlPlane;
  let client: KubeClient;
  let controller: RunningController;
  const told: string[] = [];
  const name = "web1.n2";

  before(async () => {
    controlPlane = await startApi();
    client = KubeClient.fromKubeconfig(controlPlane.kubeconfig);
    const mine = await controllersClient(controlPlane);
    controller = await runController(replicationController(mine), {
      client: mine,
      clock: systemClock,
      log: Object.assign(processLog("replication-test"), { level: "silent" }),
      events: {
        event: ({ reason, note }) => void told.push(`${reason}: ${note}`),
      },
    });
  });
  after(async () => {
    await controller?.stop();
    await controlPlane?.stop();
  });

  /** A namespace with one job that has copies. */
  const cluster = async (namespace: string): Promise<void> => {
    await controlPlane.kubectl(["create", "namespace", namespace]);
    await applyAll(controlPlane, namespace, [
      {
        kind: "Cluster",
        metadata: { name: "lab" },
        spec: {
          links: [{ network: "10.6.0.0/24" }],
          storages: [{ name: "tank", type: "ZFS", dataset: "tank/guests" }],
        },
      },
      ...["n1", "n2"].map((node) => ({ kind: "ClusterNode", metadata: { name: node }, spec: {} })),
      {
        kind: "Guest",
        metadata: { name: "web1" },
        spec: {
          service: { unit: "web1.service" },
          volumes: [{ name: "root", storageName: "tank", size: "1Gi" }],
        },
      },
      { kind: "ReplicationJob", metadata: { name }, spec: { guestName: "web1", targetNodeName: "n2" } },
    ]);
    await client.mergePatch(
      GUESTS,
      { namespace, name: "web1" },
      { status: { nodeName: "n1", vmid: 100 } },
      { fieldManager: "quorate-guests", subresource: "status" },
    );
    // As membership says it of one that has its hosts.
    const said = {
      type: "Adopted",
      status: "True",
      reason: "InForce",
      message: "",
      lastTransitionTime: "2027-01-01T00:00:00Z",
    };
    await client.applyStatus(
      CLUSTERS,
      { metadata: { namespace, name: "lab" }, status: { conditions: [said as never] } },
      { fieldManager: "quorate-membership", force: true },
    );
    await client.applyStatus(
      CLUSTER_NODES,
      { metadata: { namespace, name: "n2" }, status: { nodeId: 2 } },
      { fieldManager: "quorate-membership", force: true },
    );
    await eventually(
      "the job is known",
      () => must(client, REPLICATION_JOBS, namespace, name),
      (job) => assert.deepEqual([job.status?.jobId, job.metadata.finalizers?.length], ["100-2", 1]),
    );
    await client.applyStatus(
      REPLICATION_JOBS,
      { metadata: { namespace, name }, status: { state: "Idle", lastAttemptTime: "2027-01-01T00:05:00Z" } },
      { fieldManager: "quorate-agent-n1", force: true },
    );
  };
  const remove = (namespace: string, kind: string, object: string) =>
    controlPlane.kubectl(["delete", kind, object, "-n", namespace, "--wait=false"]);
  /** Every state of the job from now until it is gone: a finalizer must not hold a namespace up. */
  const untilGone = async (namespace: string): Promise<ReplicationJob[]> => {
    const seen: ReplicationJob[] = [];
    await eventually(
      "the job is gone",
      () => client.get(REPLICATION_JOBS, { namespace, name }),
      (job) => {
        if (job !== undefined) seen.push(job);
        assert.equal(job, undefined);
      },
    );
    return seen;
  };
  const neverUnwanted = (seen: readonly ReplicationJob[]) =>
    assert.deepEqual(
      seen.flatMap((job) => condition(job, COPIES_UNWANTED) ?? []),
      [],
    );

  it("may be removed if only the job was deleted", async () => {
    await cluster("alone");
    await remove("alone", "replicationjob", name);
    await eventually(
      "the word of the controllers",
      () => must(client, REPLICATION_JOBS, "alone", name),
      (job) => assert.equal(condition(job, COPIES_UNWANTED), "True DeletedAlone"),
    );
  });

  // A namespace without the controller that ends it: the same as one of which the rest is not deleted yet.
  it("stay when its namespace is being deleted and everything else is still there", async () => {
    await cluster("ends");
    await controlPlane.kubectl(["delete", "namespace", "ends", "--wait=false"]);
    await remove("ends", "replicationjob", name);
    neverUnwanted(await untilGone("ends"));
    await eventually(
      "the event, which follows the write",
      async () => told,
      () =>
        assert.deepEqual(told, ['CopiesLeft: copies of Guest "web1" stay on n2: namespace "ends" is being deleted']),
    );
  });

  for (const [kind, object] of [
    ["cluster", "lab"],
    ["guest", "web1"],
  ] as const)
    for (const order of ["before", "after"] as const)
      it(`stay when the ${kind} is deleted right ${order} it`, async () => {
        const namespace = `${kind}-${order}`;
        await cluster(namespace);
        const deletions = [() => remove(namespace, kind, object), () => remove(namespace, "replicationjob", name)];
        for (const one of order === "before" ? deletions : deletions.toReversed()) await one();
        neverUnwanted(await untilGone(namespace));
      });

  it("stay for a second job to the same target, which is reported until it takes them over", async () => {
    await cluster("twins");
    const spec = { guestName: "web1", targetNodeName: "n2" };
    await applyAll(controlPlane, "twins", [{ kind: "ReplicationJob", metadata: { name: "web1-n2" }, spec }]);
    const twin = () => must(client, REPLICATION_JOBS, "twins", "web1-n2");
    await eventually("the report", twin, (job) =>
      assert.deepEqual([condition(job, "Ready"), job.status?.jobId], ["False DuplicateJob", undefined]),
    );
    await remove("twins", "replicationjob", name);
    neverUnwanted(await untilGone("twins"));
    await eventually("the takeover", twin, (job) => assert.equal(job.status?.jobId, "100-2"));
  });
});
