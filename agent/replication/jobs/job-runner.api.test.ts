import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { agentClient } from "../../../charts/quorate/testing.ts";
import {
  type Cluster,
  type Guest,
  REPLICATION_JOBS,
  type ReplicationJob,
  type ReplicationJobStatus,
} from "../../../crds/index.ts";
import { startApi } from "../../../crds/testing/index.ts";
import { systemClock } from "../../../lib/clock.ts";
import { QuorateError } from "../../../lib/errors.ts";
import { KubeClient } from "../../../lib/kube/index.ts";
import { type ControlPlane, whyNoControlPlane } from "../../../lib/kube/testing/control-plane/index.ts";
import { processLog } from "../../../lib/log.ts";
import { FakeHost } from "../../host/testing/fake-host.ts";
import { GuestLocks, TransferSlots } from "../../runtime/index.ts";
import { JobRunner } from "./job-runner.ts";
import { FakeCopies, root } from "./testing/jobs.ts";

const skip = whyNoControlPlane() ?? false;
const namespace = "lab";
const name = "web1.n2";

/**
 * Two agents write the status of one job, one after the other, as when its guest moves: server-side apply keeps what
 * each wrote.
 */
describe("the status of a job on a real API server", { skip }, () => {
  let controlPlane: ControlPlane;
  let client: KubeClient;
  const get = async (): Promise<ReplicationJob> =>
    (await client.get(REPLICATION_JOBS, { namespace, name })) ?? assert.fail("the job is gone");

  before(async () => {
    controlPlane = await startApi();
    client = KubeClient.fromKubeconfig(controlPlane.kubeconfig);
    await controlPlane.kubectl(["create", "namespace", namespace]);
    await controlPlane.kubectl(["apply", "-f", "-"], {
      input: JSON.stringify({
        apiVersion: "quorate.dev/v1alpha1",
        kind: "ReplicationJob",
        metadata: { name, namespace, finalizers: ["quorate.dev/replication"] },
        spec: { guestName: "web1", targetNodeName: "n2" },
      }),
    });
  });
  after(() => controlPlane?.stop());

  /** As the controller writes. */
  const turn = (source: string, target: string) =>
    client.applyStatus(
      REPLICATION_JOBS,
      { metadata: { name, namespace }, status: { jobId: "100-0", sourceNodeName: source, targetNodeName: target } },
      { fieldManager: "quorate-replication", force: true },
    );
  /** One tick of the agent of this node, where the guest lives. */
  const tick = async (node: string, copies: FakeCopies): Promise<ReplicationJobStatus> => {
    const job = await get();
    const guest = {
      metadata: { name: "web1", namespace },
      spec: {},
      status: { nodeName: node, vmid: 100, lastNodeName: node, volumes: [{ name: "root" }] },
    } as Guest;
    const cluster = { spec: { replication: { maxParallelRuns: 4 } }, metadata: { name: "lab", namespace } } as Cluster;
    const runner = new JobRunner({
      node,
      namespace,
      client: await agentClient(controlPlane, namespace, node),
      clock: systemClock,
      log: Object.assign(processLog("test"), { level: "silent" }),
      jobs: () => [job],
      guest: () => guest,
      cluster: () => cluster,
      nodes: () => ["n1", "n2", "n3"],
      volumes: () => [root],
      storage: () => copies.driver(),
      parts: async (target) => ({
        host: new FakeHost(),
        storage: () => copies.driver(),
        target: copies.client(target),
        quiesce: async () => async () => undefined,
      }),
      locks: new GuestLocks(systemClock),
      isRemovalConfirmed: async () => true,
      slots: new TransferSlots(() => Infinity),
    });
    runner.tick(new AbortController().signal);
    await runner.idle();
    return (await get()).status ?? {};
  };
  const runNow = (value: string) =>
    client.mergePatch(REPLICATION_JOBS, { namespace, name }, { spec: { runNow: value } }, { fieldManager: "user" });

  const setSuspended = (suspend: boolean) =>
    client.mergePatch(REPLICATION_JOBS, { namespace, name }, { spec: { suspend } }, { fieldManager: "user" });

  it("is accepted in full after a run", async () => {
    await turn("n1", "n2");
    await runNow("1");
    const status = await tick("n1", new FakeCopies());
    assert.equal(status.state, "Idle");
    assert.equal(status.lastSyncTime, "2026-11-21T00:00:30Z");
    assert.deepEqual(status.copies, [
      { nodeName: "n2", snapshotName: status.snapshot?.name, creationTime: status.lastSyncTime, volumeNames: ["root"] },
    ]);
    assert.match(status.log?.at(-1) ?? "", / is on n2: /);
  });

  it("after a reversal, another agent clears the status of the target, though it never wrote it", async () => {
    const before = (await get()).status;
    await turn("n2", "n1");
    const status = await tick("n2", new FakeCopies());
    assert.deepEqual(
      [status.lastSyncTime, status.snapshot, status.baseGuid, status.ageOfDataSeconds],
      [undefined, undefined, undefined, undefined],
    );
    assert.deepEqual(status.copies, before?.copies, "where the guest's data was is still told");
    assert.deepEqual([status.sourceNodeName, status.targetNodeName, status.jobId], ["n2", "n1", "100-0"]);
    await setSuspended(true);
    const { resourceVersion } = (await get()).metadata;
    await tick("n2", new FakeCopies());
    assert.equal((await get()).metadata.resourceVersion, resourceVersion, "once");
  });

  it("the first reversed run needs no request, and reports only the new target's copy", async () => {
    await setSuspended(false);
    const copies = new FakeCopies();
    copies.madeAt += 60;
    const status = await tick("n2", copies);
    assert.equal(status.lastSyncTime, "2026-11-21T00:01:30Z");
    assert.deepEqual(
      status.copies?.map(({ nodeName: node }) => node),
      ["n1"],
      "n2's disk is what the guest runs on now",
    );
  });

  it("a failure on one node leaves nothing in the success on the other", async () => {
    await turn("n1", "n2");
    await runNow("3");
    const failing = new FakeCopies();
    failing.send = () =>
      Promise.reject(new QuorateError({ class: "environment", reason: "NoSpace" }, "the pool is full"));
    assert.equal((await tick("n1", failing)).lastRun?.reason, undefined, "first what is said of the copy is put right");
    assert.equal((await tick("n1", failing)).lastRun?.reason, "NoSpace");
    await turn("n2", "n1");
    await tick("n2", new FakeCopies());
    await runNow("4");
    const { lastRun } = await tick("n2", new FakeCopies());
    assert.deepEqual([lastRun?.outcome, lastRun?.reason, lastRun?.message], ["Succeeded", undefined, undefined]);
  });

  it("of a deleted job keeps the agent's answer until the finalizer is removed", async () => {
    await client.delete(REPLICATION_JOBS, { namespace, name });
    const untouched = new FakeCopies();
    await tick("n2", untouched);
    assert.deepEqual(untouched.calls, [], "nothing goes before the controllers say that it was deleted alone");
    await client.applyStatus(
      REPLICATION_JOBS,
      {
        metadata: { name, namespace },
        status: {
          jobId: "100-0",
          sourceNodeName: "n2",
          targetNodeName: "n1",
          conditions: [
            {
              type: "CopiesUnwanted",
              status: "True",
              reason: "DeletedAlone",
              message: "",
              lastTransitionTime: "2026-11-21T00:00:00Z",
            },
          ],
        },
      },
      { fieldManager: "quorate-replication", force: true },
    );
    const copies = new FakeCopies();
    const status = await tick("n2", copies);
    const answer = status.conditions?.find(({ type }) => type === "CopiesRemoved");
    assert.deepEqual([answer?.status, answer?.reason], ["True", "Removed"], JSON.stringify(status));
    assert.equal(copies.calls[0], "n1: 100-0 destroys the copy");
  });
});
