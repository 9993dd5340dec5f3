/** Tests manual power-off confirmations for hosts that no timeout can fence, on an in-memory API server. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  CLUSTER_NODES,
  CLUSTERS,
  GUESTS,
  HA_RESOURCES,
  HOST_OFF_ANNOTATION,
  STORE_WENT_BACK,
  STORE_WENT_BACK_ANNOTATION,
} from "../../crds/index.ts";
import { leaseEpoch, leaseHolder } from "../../lib/kube/index.ts";
import { checkFence } from "../../plugin/failover/prove.ts";
import { MemoryLab, namespace } from "./testing/memory-lab.ts";

describe("the guest of a dead host that no timeout can fence", () => {
  const saysOff = async (lab: MemoryLab, node = "n1") => {
    const held = await lab.lease(node);
    assert.ok(held);
    await lab.patch(CLUSTER_NODES, node, {
      metadata: { annotations: { [HOST_OFF_ANNOTATION]: `${leaseHolder(held)}@${leaseEpoch(held)}` } },
    });
  };
  const override = async (lab: MemoryLab) => {
    const expirationTime = new Date(lab.clock.wallMs() + 7_200_000).toISOString();
    await lab.patch(CLUSTERS, "lab", {
      spec: { quorumOverride: { expectedVotes: 1, reason: "burnt", expirationTime } },
    });
  };

  it("starts elsewhere after confirm-off, although it was unguarded", async () => {
    const lab = await new MemoryLab().start();
    lab.members = ["n2", "n3"];
    await lab.pass(60);
    assert.equal((await lab.web()).startedOn, "n1", "it may run there");
    await saysOff(lab);
    await lab.pass(5);
    assert.deepEqual(await lab.web(), { startedOn: "n2", forbiddenBy: [] });
  });

  it("starts elsewhere after confirm-off, under a quorum override", async () => {
    const lab = await new MemoryLab().start();
    lab.members = ["n2"];
    await override(lab);
    await lab.pass(60);
    assert.equal((await lab.web()).startedOn, "n1");
    await saysOff(lab);
    await lab.pass(5);
    assert.deepEqual(await lab.web(), { startedOn: "n2", forbiddenBy: [] });
    const lost = await lab.api.get(CLUSTER_NODES, { namespace, name: "n1" });
    const { by, holds, steps } = (lost && checkFence(lost)) ?? {};
    assert.deepEqual([by, holds], ["ByHand", true]);
    assert.match(
      steps?.[0]?.says ?? "",
      /^An administrator confirmed .* for its boot n1\/\S+ \(epoch \d+\)/,
      "what it stands on",
    );
  });

  it("starts where it was bound by hand, which the Lease of the dead host forbids until then", async () => {
    const lab = await new MemoryLab().start();
    lab.members = ["n2", "n3"];
    await lab.pass(60);
    await lab.api.delete(HA_RESOURCES, { namespace, name: "web" });
    await lab.patch(GUESTS, "web", { status: { nodeName: "n3" } }, "status");
    await lab.make(HA_RESOURCES, "web", { state: "Started" });
    await lab.pass(60);
    assert.deepEqual(await lab.web(), { startedOn: "n3", forbiddenBy: ["n1"] });
    await saysOff(lab);
    await lab.pass(5);
    assert.deepEqual(await lab.web(), { startedOn: "n3", forbiddenBy: [] });
  });

  it("starts elsewhere after confirm-off, if its host died while a disarm had frozen it", async () => {
    const lab = await new MemoryLab().start();
    await lab.patch(GUESTS, "web", { status: { state: "Running", lastNodeName: "n1" } }, "status");
    await lab.patch(CLUSTERS, "lab", { spec: { ha: { disarm: "Freeze" } } });
    await lab.pass(5);
    lab.members = ["n2", "n3"];
    await lab.pass(20);
    await lab.patch(CLUSTERS, "lab", { spec: { ha: { disarm: null } } });
    await lab.pass(60);
    assert.equal((await lab.web()).startedOn, undefined, "it waits for its host");
    await saysOff(lab);
    await lab.pass(5);
    assert.deepEqual(await lab.web(), { startedOn: "n2", forbiddenBy: [] });
  });

  it("starts elsewhere after an etcd restore, once all lost hosts are confirmed off", async () => {
    const lab = await new MemoryLab().start();
    lab.members = ["n2"];
    lab.says = { [STORE_WENT_BACK_ANNOTATION]: "2026-01-01T00:00:05Z" };
    await override(lab);
    await lab.pass(120);
    const compares = async () => {
      const cluster = await lab.api.get(CLUSTERS, { namespace, name: "lab" });
      return cluster?.status?.conditions?.find(({ type }) => type === STORE_WENT_BACK)?.status;
    };
    assert.equal(await compares(), "True", "guests may run on the others");
    await saysOff(lab);
    await saysOff(lab, "n3");
    await lab.pass(5);
    assert.equal(await compares(), "False");
    lab.says = {};
    await lab.pass(10);
    assert.deepEqual(await lab.web(), { startedOn: "n2", forbiddenBy: [] });
  });

  it("stays if the confirmation names a live host or an earlier boot", async () => {
    const lab = await new MemoryLab().start();
    await saysOff(lab);
    await lab.pass(60);
    assert.deepEqual(await lab.web(), { startedOn: "n1", forbiddenBy: [] });
    await lab.patch(CLUSTER_NODES, "n1", { metadata: { annotations: { [HOST_OFF_ANNOTATION]: "n1/earlier@1" } } });
    lab.members = ["n2", "n3"];
    await lab.pass(60);
    assert.deepEqual(await lab.web(), { startedOn: "n1", forbiddenBy: [] });
  });
});
