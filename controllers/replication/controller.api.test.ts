import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { controllersClient } from "../../charts/quorate/testing.ts";
import {
  CLUSTER_NODES,
  CLUSTERS,
  GUESTS,
  type GuestStatus,
  REPLICATION_JOBS,
  type ReplicationJob,
  type ReplicationJobStatus,
} from "../../crds/index.ts";
import { systemClock } from "../../lib/clock.ts";
import { KubeClient, rfc3339 } from "../../lib/kube/index.ts";
import { type ControlPlane, whyNoControlPlane } from "../../lib/kube/testing/control-plane/index.ts";
import { processLog } from "../../lib/log.ts";
import { applyAll, condition, eventually, must, startApi } from "../membership/testing/index.ts";
import { type RunningController, runController } from "../runtime/index.ts";
import { replicationController } from "./controller.ts";
import { COPIES_REMOVED } from "./removal.ts";

const skip = whyNoControlPlane() ?? false;

describe("the replication controller", { skip }, () => {
  let controlPlane: ControlPlane;
  let client: KubeClient;
  let controller: RunningController;
  const namespace = "lab";
  const told: string[] = [];
  let origin: number | undefined;
  /**
   * Counted from the last time of the schedule before the first call. A try in the far future would count as one under
   * a wrong clock.
   */
  const at = (minutes: number, seconds: number) => {
    origin ??= Math.floor(systemClock.wallMs() / 300_000) * 300_000;
    return rfc3339(origin + (minutes * 60 + seconds) * 1000);
  };

  const cluster = {
    kind: "Cluster",
    metadata: { name: "lab" },
    spec: {
      links: [{ network: "10.6.0.0/24" }],
      storages: [{ name: "tank", type: "ZFS", dataset: "tank/guests" }],
    },
  };
  const node = (name: string) => ({ kind: "ClusterNode", metadata: { name }, spec: {} });
  const guest = (name: string, spec: object = {}) => ({
    kind: "Guest",
    metadata: { name },
    spec: {
      service: { unit: `${name}.service` },
      volumes: [{ name: "root", storageName: "tank", size: "1Gi" }],
      ...spec,
    },
  });
  const job = (guestName: string, target: string, spec: object = {}) => ({
    kind: "ReplicationJob",
    metadata: { name: `${guestName}.${target}` },
    spec: { guestName, targetNodeName: target, ...spec },
  });
  const jobIs = (name: string, check: (one: ReplicationJob) => void) =>
    eventually(name, () => must(client, REPLICATION_JOBS, namespace, name), check);
  const ready = (name: string, wanted: string) =>
    jobIs(name, (one) => assert.equal(condition(one, "Ready"), wanted, JSON.stringify(one.status)));
  /** As the guests controller and the CRM write. */
  const give = async (name: string, status: GuestStatus) => {
    const how = { fieldManager: "quorate-ha", subresource: "status" } as const;
    await client.mergePatch(GUESTS, { namespace, name }, { status }, how);
  };
  /** As the agent of the source writes. */
  const report = async (name: string, status: ReplicationJobStatus) => {
    await client.applyStatus(
      REPLICATION_JOBS,
      { metadata: { namespace, name }, status },
      { fieldManager: "quorate-agent-n1", force: true },
    );
  };
  /** As the membership controller writes. */
  const agentReady = async (name: string, isReady: boolean) => {
    const conditions = [
      {
        type: "AgentReady",
        status: isReady ? ("True" as const) : ("False" as const),
        reason: "R",
        message: "",
        lastTransitionTime: "2026-01-01T00:00:00Z",
      },
    ];
    await client.applyStatus(
      CLUSTER_NODES,
      { metadata: { namespace, name }, status: { nodeId: Number(name.slice(1)), conditions } },
      { fieldManager: "quorate-membership", force: true },
    );
  };

  before(async () => {
    controlPlane = await startApi();
    client = KubeClient.fromKubeconfig(controlPlane.kubeconfig);
    await controlPlane.kubectl(["create", "namespace", namespace]);
    const mine = await controllersClient(controlPlane);
    controller = await runController(replicationController(mine), {
      client: mine,
      clock: systemClock,
      log: processLog("replication-test"),
      events: { event: ({ reason }) => void told.push(reason) },
    });
    await applyAll(controlPlane, namespace, [cluster, node("n1"), node("n2"), node("n3")]);
    for (const name of ["n1", "n2", "n3"]) await agentReady(name, true);
    // As the membership controller writes of a cluster that is formed: before that no number is given.
    await client.applyStatus(
      CLUSTERS,
      { metadata: { namespace, name: "lab" }, status: { config: { version: 1 } } },
      { fieldManager: "quorate-membership", force: true },
    );
  });
  after(async () => {
    await controller?.stop();
    await controlPlane?.stop();
  });

  it("waits until the guest has its number and its node", async () => {
    await applyAll(controlPlane, namespace, [guest("web1"), guest("web3"), job("web3", "n2")]);
    await ready("web3.n2", "False GuestUnbound");
    await give("web3", { nodeName: "n1" });
    await ready("web3.n2", "False NoVmid");
    await give("web3", { nodeName: "n1", vmid: 103 });
    await give("web1", { nodeName: "n1", vmid: 100 });
  });

  it("makes a new job due at once, with its id and both ends, in the columns of kubectl", async () => {
    await applyAll(controlPlane, namespace, [job("web1", "n2", { schedule: "*/5" }), job("web1", "n3")]);
    const made = await ready("web1.n2", "True Scheduled");
    const { jobId, sourceNodeName, targetNodeName, nextSyncTime, state } = made.status ?? {};
    assert.deepEqual(
      { jobId, sourceNodeName, targetNodeName, nextSyncTime },
      { jobId: "100-2", sourceNodeName: "n1", targetNodeName: "n2", nextSyncTime: made.metadata.creationTimestamp },
    );
    await jobIs("web1.n2", (one) => assert.equal(one.status?.state, "Idle", state));
    await jobIs("web1.n3", (one) => assert.equal(one.status?.jobId, "100-3"));
    const { stdout } = await controlPlane.kubectl(["get", "replicationjobs", "web1.n2", "-n", namespace]);
    assert.match(stdout, /web1.n2 +True +n1 +n2 .*Idle/);
  });

  it("computes the next time after a run, the delay after a failure, and none while the target is unreachable", async () => {
    await report("web1.n2", {
      state: "Idle",
      lastAttemptTime: "2026-11-21T00:01:00Z",
      lastSyncTime: "2026-11-21T00:01:00Z",
      failCount: 0,
    });
    await jobIs("web1.n2", (one) =>
      assert.equal(
        one.status?.nextSyncTime &&
          Date.parse(one.status.nextSyncTime) > Date.parse(one.metadata.creationTimestamp ?? "") - 1,
        true,
      ),
    );
    const lastAttemptTime = at(1, 0);
    await report("web1.n2", { state: "Idle", lastAttemptTime, failCount: 0 });
    await jobIs("web1.n2", (one) => assert.equal(one.status?.nextSyncTime, at(5, 9)));
    await report("web1.n2", {
      state: "Failed",
      lastAttemptTime,
      failCount: 1,
      lastRun: { outcome: "Failed", reason: "NoSpace", message: "tank is full" },
    });
    await jobIs("web1.n2", (one) =>
      assert.deepEqual([one.status?.nextSyncTime, condition(one, "Ready")], [at(6, 0), "False NoSpace"]),
    );
    await agentReady("n2", false);
    await jobIs("web1.n2", (one) =>
      assert.deepEqual([one.status?.nextSyncTime, condition(one, "Ready")], [undefined, "False TargetOffline"]),
    );
    await agentReady("n2", true);
    await ready("web1.n2", "False NoSpace");
    await report("web1.n2", { state: "Idle", lastAttemptTime, failCount: 0 });
    await ready("web1.n2", "True Scheduled");
  });

  it("shows a suspended job, and gives the state back to the agent", async () => {
    await applyAll(controlPlane, namespace, [job("web1", "n2", { schedule: "*/5", suspend: true })]);
    await jobIs("web1.n2", (one) =>
      assert.deepEqual(
        [one.status?.state, one.status?.nextSyncTime, condition(one, "Ready")],
        ["Suspended", undefined, "False Suspended"],
      ),
    );
    await applyAll(controlPlane, namespace, [job("web1", "n2", { schedule: "*/5", suspend: false })]);
    await jobIs("web1.n2", (one) => assert.equal(one.status?.state, "Idle"));
    await report("web1.n2", { state: "Running", lastAttemptTime: at(5, 0), failCount: 0 });
    await jobIs("web1.n2", (one) =>
      assert.deepEqual([one.status?.state, one.status?.nextSyncTime], ["Running", at(10, 9)]),
    );
    await report("web1.n2", { state: "Idle", lastAttemptTime: at(5, 0), failCount: 0 });
  });

  it("reports a problem in a condition, and clears it once fixed", async () => {
    await applyAll(controlPlane, namespace, [
      job("app1", "n2"),
      job("web1", "n1"),
      job("web1", "n9"),
      job("web3", "n3", { schedule: "02-30" }),
    ]);
    await ready("app1.n2", "False GuestNotFound");
    await ready("web1.n1", "False TargetIsSource");
    await ready("web1.n9", "False TargetNotFound");
    await ready("web3.n3", "False ScheduleRefused");
    await applyAll(controlPlane, namespace, [guest("app1")]);
    await give("app1", { nodeName: "n1", vmid: 500 });
    await ready("app1.n2", "True Scheduled");
  });

  it("reverses a job when its guest has moved to the target", async () => {
    await give("app1", { nodeName: "n2" });
    await jobIs("app1.n2", (one) =>
      assert.deepEqual([one.status?.sourceNodeName, one.status?.targetNodeName], ["n2", "n1"]),
    );
  });

  it("releases a deleted job when its agent has removed the copies, at once when there are none", async () => {
    await controlPlane.kubectl(["delete", "replicationjob", "web1.n9", "web1.n1", "-n", namespace, "--timeout=120s"]);
    await controlPlane.kubectl(["delete", "replicationjob", "web1.n2", "-n", namespace, "--wait=false"]);
    await ready("web1.n2", "False Removing");
    const conditions = [
      {
        type: COPIES_REMOVED,
        status: "True" as const,
        reason: "Removed",
        message: "",
        lastTransitionTime: "2026-01-01T00:00:00Z",
      },
    ];
    await report("web1.n2", { state: "Idle", lastAttemptTime: at(5, 0), conditions });
    await eventually(
      "gone",
      () => client.get(REPLICATION_JOBS, { namespace, name: "web1.n2" }),
      (gone) => assert.equal(gone, undefined),
    );
    assert.deepEqual(told, []);
  });

  it("does not wait for copies on a removed node, and reports that they remain", async () => {
    await report("web1.n3", { state: "Idle", lastAttemptTime: at(5, 0) });
    await controlPlane.kubectl(["delete", "clusternode", "n3", "-n", namespace]);
    await controlPlane.kubectl(["delete", "replicationjob", "web1.n3", "-n", namespace, "--timeout=120s"]);
    await eventually(
      "the event",
      async () => told,
      (reasons) => assert.deepEqual(reasons, ["CopiesLeft"]),
    );
  });
});
