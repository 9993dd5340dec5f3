import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { HA_RESOURCES } from "../../crds/index.ts";
import { whyNoControlPlane } from "../../lib/kube/testing/control-plane/index.ts";
import { eventually } from "../membership/testing/index.ts";
import { type CrmWorld, CrmWorlds } from "./testing/index.ts";

const skip = whyNoControlPlane() ?? false;

describe("a guest that failed over and is replaced by a file with its old node", { skip }, () => {
  let worlds: CrmWorlds;
  const web1 = async (world: CrmWorld) => (await world.get(HA_RESOURCES, "web1")).status;
  /** It runs on n2. */
  const failedOver = async (namespace: string) => {
    const world = await worlds.world({ namespace, nodes: ["n1", "n2", "n3"] });
    await world.guest("web1", "n1");
    await world.until("web1 runs", async () => (await web1(world))?.result?.outcome === "Ok");
    await world.pass(3);
    world.membership(["n2", "n3"]);
    await world.until("the failover", async () => (await web1(world))?.lastFailover?.startTime !== undefined);
    world.membership(["n1", "n2", "n3"]);
    await world.pass(5);
    assert.deepEqual([(await web1(world))?.state, (await web1(world))?.nodeName], ["Started", "n2"]);
    return world;
  };
  const remove = async (world: CrmWorld, kind: string) => {
    await worlds.controlPlane.kubectl(["delete", kind, "web1", "-n", world.namespace]);
  };
  const error = async (world: CrmWorld) => (await web1(world))?.conditions?.find(({ type }) => type === "Error");

  before(async () => {
    worlds = await CrmWorlds.start();
  });
  after(async () => {
    await worlds?.stop();
  });

  it("is never started there by any leader, and the condition's remedy works", async () => {
    const world = await failedOver("replaced");
    await remove(world, "guest");
    await world.pass(11);
    await eventually(
      "the event",
      () => world.story("HAResource", "web1"),
      (told) => assert.match(told.join("\n"), /GuestNotFound: Guest web1 is gone.* It belongs to node n2/),
    );
    world.newLeader();
    await world.pass(2);
    await world.guest("web1", "n1");
    await world.until("its retries are exhausted", async () => (await web1(world))?.state === "Error");
    assert.equal((await web1(world))?.nodeName, "n2");
    const { reason, message = "" } = (await error(world)) ?? {};
    assert.equal(reason, "BoundElsewhere");
    for (const [, kind = "", name = "", part = "", patch = ""] of message.matchAll(
      /kubectl patch (\w+) (\w+) -n replaced( --subresource=status)? --type=merge -p '(.*?\}\})'/g,
    )) {
      const of = part === "" ? [] : [part.trim()];
      await worlds.controlPlane.kubectl(["patch", kind, name, "-n", "replaced", "--type=merge", ...of, "-p", patch]);
      await world.pass(5);
    }
    assert.match(message, /start web1 -n replaced --clear-error/);
    for (const state of ["Disabled", "Started"]) {
      const patch = JSON.stringify({ spec: { state } });
      await worlds.controlPlane.kubectl(["patch", "haresource", "web1", "-n", "replaced", "--type=merge", "-p", patch]);
      await world.pass(5);
    }
    await world.until("it is started", async () => (await web1(world))?.state === "Started");
    await world.pass(15);
    assert.deepEqual([(await web1(world))?.state, (await web1(world))?.nodeName], ["Started", "n2"]);
  });

  it("is not ordered to start there either when its HAResource was in the file too", async () => {
    const world = await failedOver("both-replaced");
    await remove(world, "guest");
    await remove(world, "haresource");
    await world.pass(2);
    await world.guest("web1", "n1");
    await world.pass(3);
    assert.deepEqual([(await web1(world))?.state, (await web1(world))?.nodeName], ["Error", "n2"]);
  });

  it("is taken under HA again when only its HAResource was recreated, even between two observations", async () => {
    const world = await failedOver("resource-replaced");
    await remove(world, "haresource");
    await world.apply([{ kind: "HAResource", metadata: { name: "web1" }, spec: {} }]);
    assert.deepEqual(await web1(world), { observedGeneration: -1 });
    await world.until("it runs", async () => (await web1(world))?.result?.outcome === "Ok");
    assert.deepEqual([(await web1(world))?.state, (await web1(world))?.nodeName], ["Started", "n2"]);
  });
});
