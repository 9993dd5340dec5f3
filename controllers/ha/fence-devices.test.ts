/** Tests the CRM's use of fence devices, with an in-memory API server and scripted agent results. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  CLUSTER_NODES,
  CLUSTERS,
  FENCE_ANNOTATION,
  type FenceOutcome,
  findCondition,
  formatFenceRequest,
  type NodeFencing,
  STORE_WENT_BACK,
  STORE_WENT_BACK_ANNOTATION,
} from "../../crds/index.ts";
import { MemoryLab, namespace } from "./testing/memory-lab.ts";

const devices = [
  { name: "ipmi", agent: "fence_ipmilan", level: 1 },
  { name: "pdu", agent: "fence_apc", level: 2 },
];

/** web runs on n1, which has fence devices. */
async function labWith(fencing: Partial<NodeFencing>): Promise<MemoryLab> {
  const lab = await new MemoryLab().start();
  await lab.patch(CLUSTER_NODES, "n1", { spec: { fencing: { devices, ...fencing } } });
  await lab.pass(1);
  return lab;
}

async function statusOf(lab: MemoryLab, name = "n1") {
  return (await lab.api.get(CLUSTER_NODES, { namespace, name }))?.status;
}

async function order(lab: MemoryLab) {
  return (await statusOf(lab))?.fence?.order;
}

/** Answers the fence order, as the agent that received it or as another. */
async function answers(lab: MemoryLab, outcome: FenceOutcome, by?: string): Promise<void> {
  const asked = await order(lab);
  assert.ok(asked, "nobody was asked");
  const answer = { uid: asked.uid, nodeName: "n1", outcome, message: "" };
  await lab.patch(CLUSTER_NODES, by ?? asked.nodeName, { status: { fenceAnswers: [answer] } }, "status");
}

async function startedOn(lab: MemoryLab): Promise<string | undefined> {
  return (await lab.web()).startedOn;
}

const cut = ["n2", "n3"];

describe("a lost host with fence devices", () => {
  it("is switched off, and its guest starts elsewhere at once, also where no watchdog guarded it", async () => {
    const lab = await labWith({ mode: "Hardware" });
    lab.members = cut;
    await lab.pass(8);
    const { nodeName, level, boot } = (await order(lab)) ?? {};
    assert.deepEqual([nodeName, level, boot], ["n2", 1, "n1/boot@1"]);
    await lab.pass(30);
    assert.notEqual(await startedOn(lab), "n2", "nothing is proven by the order");
    await answers(lab, "Off");
    await lab.pass(2);
    assert.deepEqual(await lab.web(), { startedOn: "n2", forbiddenBy: [] });
    const { fence } = (await statusOf(lab)) ?? {};
    assert.deepEqual([fence?.lastFence?.by, fence?.order], ["ipmi", undefined]);
  });

  it("is left alone while it renews its Lease, under a quorum override, and while HA is disarmed", async () => {
    const isolated = await labWith({ mode: "Both" });
    isolated.members = cut;
    isolated.isolated = ["n1"];
    await isolated.pass(60);
    assert.equal(await order(isolated), undefined);

    const overridden = await labWith({ mode: "Both" });
    const expirationTime = new Date(overridden.clock.wallMs() + 7_200_000).toISOString();
    await overridden.patch(CLUSTERS, "lab", {
      spec: { quorumOverride: { expectedVotes: 1, reason: "burnt", expirationTime } },
    });
    overridden.members = cut;
    await overridden.pass(60);
    assert.equal(await order(overridden), undefined);

    const disarmed = await labWith({ mode: "Both" });
    await disarmed.patch(CLUSTERS, "lab", { spec: { ha: { disarm: "Ignore" } } });
    await disarmed.answer("web", "n1");
    await disarmed.pass(5);
    disarmed.members = cut;
    await disarmed.pass(60);
    assert.equal(await order(disarmed), undefined);
  });

  it("is not proven off by another agent than the one that was asked", async () => {
    const lab = await labWith({ mode: "Hardware" });
    lab.members = cut;
    await lab.pass(10);
    await answers(lab, "Off", "n3");
    await lab.pass(5);
    assert.notEqual(await startedOn(lab), "n2");
  });

  it("is not switched off by a device that belongs to something else", async () => {
    const lab = await labWith({ mode: "Hardware" });
    const check = { nodeName: "n1", deviceName: "ipmi", outcome: "Mistaken" };
    await lab.patch(CLUSTER_NODES, "n2", { status: { fenceDeviceChecks: [check] } }, "status");
    lab.members = cut;
    await lab.pass(10);
    assert.equal((await order(lab))?.level, 2);
  });

  it("is powered off again by a new leader, which trusts no earlier result", async () => {
    const lab = await labWith({ mode: "Hardware" });
    lab.members = cut;
    await lab.pass(10);
    const first = await order(lab);
    lab.newLeader();
    await answers(lab, "Off");
    await lab.pass(5);
    assert.notEqual(await startedOn(lab), "n2");
    await lab.pass(10);
    assert.notEqual((await order(lab))?.uid, first?.uid);
    await answers(lab, "Off");
    await lab.pass(2);
    assert.equal(await startedOn(lab), "n2");
  });
});

describe("a manually fenced host", () => {
  const request = async (lab: MemoryLab, boot = "n1/boot@1") => {
    const until = new Date(lab.clock.wallMs() + 120_000).toISOString();
    const annotations = { [FENCE_ANNOTATION]: formatFenceRequest({ boot, until, reason: "smoke" }) };
    await lab.patch(CLUSTER_NODES, "n1", { metadata: { annotations } });
    await lab.pass(2);
  };

  it("is switched off though it is healthy, and its guest starts elsewhere when a device has confirmed its loss", async () => {
    const lab = await labWith({ mode: "Watchdog" });
    await request(lab);
    const first = await order(lab);
    assert.deepEqual([first?.nodeName, first?.renewTime], ["n2", undefined]);
    await answers(lab, "Off");
    await lab.pass(5);
    assert.equal(await startedOn(lab), "n1", "the order proves nothing of a host that is there");
    assert.equal((await order(lab))?.uid, first?.uid, "once is enough");
    lab.members = cut;
    await lab.pass(8);
    assert.notEqual((await order(lab))?.renewTime, undefined);
    await answers(lab, "Off");
    await lab.pass(2);
    assert.equal(await startedOn(lab), "n2");
    assert.equal((await statusOf(lab))?.fence?.lastFence?.by, "ipmi");
  });

  it("ends the wait for it after an etcd restore", async () => {
    const lab = await labWith({ mode: "Watchdog" });
    const restore = async () => findCondition(await lab.api.get(CLUSTERS, { namespace, name: "lab" }), STORE_WENT_BACK);
    lab.members = cut;
    lab.says = { [STORE_WENT_BACK_ANNOTATION]: "2026-01-01T00:00:05Z" };
    await lab.pass(40);
    assert.match((await restore()).message, /confirm-off n1/);
    await request(lab);
    const { uid } = (await statusOf(lab)).fence.order;
    await answers(lab, "Off");
    await lab.pass(2);
    assert.equal((await restore()).reason, "Settled");
    assert.equal((await statusOf(lab)).fence.order?.uid ?? uid, uid, "no second power-off is ordered");
  });

  it("is left alone after another boot, and when an earlier leader has done it", async () => {
    const lab = await labWith({ mode: "Watchdog" });
    await request(lab, "n1/earlier@0");
    assert.equal(await order(lab), undefined);
    await request(lab);
    const first = await order(lab);
    await answers(lab, "Off");
    await lab.pass(1);
    lab.newLeader();
    await lab.pass(30);
    assert.equal((await order(lab))?.uid, first?.uid);
  });
});

describe("the confirmation that a host is off", () => {
  it("does not cover a host that has renewed its Lease since the order", async () => {
    const lab = await labWith({ mode: "Hardware" });
    lab.members = cut;
    await lab.pass(10);
    // The API server has this write, but no watch has delivered it yet.
    lab.meanwhile = async () => lab.renew("n1");
    await answers(lab, "Off");
    await lab.pass(2);
    lab.meanwhile = async () => {};
    await lab.pass(5);
    assert.notEqual(await startedOn(lab), "n2");
  });

  it("does not cover a host that is a member again, though its agent is silent", async () => {
    const lab = await labWith({ mode: "Hardware" });
    lab.members = cut;
    await lab.pass(10);
    await answers(lab, "Off");
    lab.members = ["n1", "n2", "n3"];
    lab.silent = ["n1"];
    await lab.pass(20);
    assert.notEqual(await startedOn(lab), "n2");
    assert.equal(await order(lab), undefined, "nobody switches it off");
  });
});

describe("when no device confirms", () => {
  const allFail = async (lab: MemoryLab) => {
    await lab.answer("web", "n1");
    lab.members = cut;
    await lab.pass(8);
    await answers(lab, "Failed");
    await lab.pass(1);
    assert.equal((await order(lab))?.level, 2);
    await answers(lab, "Failed");
    await lab.pass(60);
  };

  it("the guests wait with mode Hardware, and start elsewhere with mode Both when the watchdog's time is over", async () => {
    const hardware = await labWith({ mode: "Hardware" });
    await allFail(hardware);
    assert.notEqual(await startedOn(hardware), "n2");
    const both = await labWith({ mode: "Both" });
    await allFail(both);
    assert.equal(await startedOn(both), "n2");
    assert.equal((await statusOf(both))?.fence?.lastFence?.by, "Watchdog");
  });

  it("they wait with afterFailure None, also for another leader", async () => {
    const lab = await labWith({ mode: "Both", afterFailure: "None" });
    await allFail(lab);
    assert.notEqual(await startedOn(lab), "n2");
    lab.newLeader();
    await lab.pass(60);
    assert.notEqual(await startedOn(lab), "n2");
  });
});

describe("with afterSuccess None", () => {
  it("the guests wait until a person decides, and their host is not switched off again", async () => {
    const lab = await labWith({ mode: "Hardware", afterSuccess: "None" });
    lab.members = cut;
    await lab.pass(10);
    const asked = await order(lab);
    await answers(lab, "Off");
    await lab.pass(5);
    lab.newLeader();
    await lab.pass(30);
    assert.notEqual(await startedOn(lab), "n2");
    assert.equal((await order(lab))?.uid, asked?.uid, "its administrator may be switching it on");
    await lab.patch(CLUSTER_NODES, "n1", { spec: { fencing: { afterSuccess: "Recover" } } });
    await lab.pass(2);
    await answers(lab, "Off");
    await lab.pass(2);
    assert.equal(await startedOn(lab), "n2");
  });

  it("they resume where they were when their host is back", async () => {
    const lab = await labWith({ mode: "Watchdog", afterSuccess: "None" });
    await lab.answer("web", "n1");
    lab.members = cut;
    await lab.pass(60);
    assert.equal(await startedOn(lab), undefined, "it waits");
    lab.members = ["n1", "n2", "n3"];
    await lab.pass(10);
    assert.equal(await startedOn(lab), "n1");
  });
});
