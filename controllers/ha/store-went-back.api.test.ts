import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import {
  BEAT_ANNOTATION,
  CLUSTERS,
  GUESTS,
  GUESTS_ANNOTATION,
  HA_RESOURCES,
  STORE_WENT_BACK_ANNOTATION,
} from "../../crds/index.ts";
import { whyNoControlPlane } from "../../lib/kube/testing/control-plane/index.ts";
import { type CrmWorld, CrmWorlds } from "./testing/index.ts";

const skip = whyNoControlPlane() ?? false;

describe("an etcd restore", { skip }, () => {
  let worlds: CrmWorlds;
  const runs = (...guests: string[]) => ({
    [GUESTS_ANNOTATION]: JSON.stringify(Object.fromEntries(guests.map((guest) => [guest, ""]))),
  });
  const shown = async (world: CrmWorld) => {
    const { status } = await world.get(CLUSTERS, "lab");
    const condition = status?.conditions?.find(({ type }) => type === "StoreWentBack");
    return condition && `${condition.status} ${condition.reason}: ${condition.message}`;
  };
  /** web1 is on record as on n1. */
  const world = async (namespace: string) => {
    const made = await worlds.world({ namespace, nodes: ["n1", "n2", "n3"] });
    await made.guest("web1", "n1");
    await made.until("web1 runs", async () => (await made.get(HA_RESOURCES, "web1")).status?.state === "Started");
    await made.pass(3);
    assert.equal(await shown(made), undefined);
    return made;
  };

  before(async () => {
    worlds = await CrmWorlds.start();
  });
  after(async () => {
    await worlds?.stop();
  });

  it("blocks starts until all agents have reported their guests, and then follows the reports", async () => {
    const made = await world("back");
    made.annotations.set("n1", { ...runs(), [STORE_WENT_BACK_ANNOTATION]: "2026-11-30T02:00:00Z" });
    made.annotations.set("n3", runs());
    await made.until("it is seen", async () => (await shown(made)) !== undefined, 3);
    await made.pass(20);
    assert.match((await shown(made)) ?? "", /^True Comparing: .* node n2 does not report which guests run there/);
    const old = await made.get(HA_RESOURCES, "web1");
    // A new leader continues the reconciliation.
    made.newLeader();
    await made.pass(5);
    assert.match((await shown(made)) ?? "", /^True Comparing/);
    assert.deepEqual((await made.get(HA_RESOURCES, "web1")).status?.command, old.status?.command);

    made.annotations.set("n2", runs("web1"));
    await made.until("it is settled", async () => (await shown(made))?.startsWith("False Settled") === true, 10);
    const { status } = await made.get(HA_RESOURCES, "web1");
    assert.deepEqual([status?.state, status?.nodeName, status?.command?.action], ["Started", "n2", "Start"]);
    assert.equal((await made.get(GUESTS, "web1")).status?.nodeName, "n2");
    assert.match(
      (await made.story("HAResource", "web1")).join("\n"),
      /FoundRunning: guest web1 runs on node n2, not on n1/,
    );
    await made.pass(10);
    assert.match((await shown(made)) ?? "", /^False Settled/, "the agent may still say so: it was settled");
  });

  it("is reconciled from uncached objects, even if a watch shows the earlier state", async () => {
    const made = await world("stale");
    // In what was lost, web1 had been recovered on n2, and its binding said so.
    const web1 = await made.get(GUESTS, "web1");
    made.staleGuests = [{ ...web1, status: { ...web1.status, nodeName: "n2" } }];
    for (const node of ["n1", "n3"]) made.annotations.set(node, runs());
    made.annotations.set("n2", { ...runs("web1"), [STORE_WENT_BACK_ANNOTATION]: "2026-11-30T02:00:00Z" });
    await made.until("it is settled", async () => (await shown(made))?.startsWith("False Settled") === true, 10);
    await made.pass(3);
    const { status } = await made.get(HA_RESOURCES, "web1");
    assert.deepEqual([status?.state, status?.nodeName], ["Started", "n2"]);
    assert.equal((await made.get(GUESTS, "web1")).status?.nodeName, "n2");
  });

  it("is also detected by a decreasing beat, and a guest that runs twice is started on neither node", async () => {
    const made = await world("down");
    const says = (beat: number, ...guests: string[]) => ({ ...runs(...guests), [BEAT_ANNOTATION]: `boot:${beat}` });
    for (const node of ["n1", "n2"]) made.annotations.set(node, says(5000, "web1"));
    made.annotations.set("n3", says(9000));
    await made.pass(1);
    made.annotations.set("n3", says(4000));
    await made.until("it is settled", async () => (await shown(made))?.startsWith("False Settled") === true, 10);
    const { status } = await made.get(HA_RESOURCES, "web1");
    assert.deepEqual([status?.state, status?.nodeName], ["Error", "n1"]);
    const error = status?.conditions?.find(({ type }) => type === "Error");
    assert.equal(error?.reason, "RunsTwice");
    assert.match(error?.message ?? "", /runs on n1 and n2 at once/);
  });

  it("is not inferred from a guest running on another node, which is refused and reported", async () => {
    const made = await world("elsewhere");
    for (const node of ["n1", "n3"]) made.annotations.set(node, runs());
    made.annotations.set("n2", runs("web1"));
    await made.until(
      "its retries are exhausted",
      async () => (await made.get(HA_RESOURCES, "web1")).status?.state === "Error",
      30,
    );
    const { status } = await made.get(HA_RESOURCES, "web1");
    const error = status?.conditions?.find(({ type }) => type === "Error");
    assert.deepEqual([status?.nodeName, error?.reason], ["n1", "RunsElsewhere"]);
    assert.match(
      error?.message ?? "",
      /belongs to n1, and runs on n2 .* bind the Guest there \(kubectl patch guest web1 .*"nodeName":"n2"/,
    );
    assert.equal(await shown(made), undefined);
  });
});
