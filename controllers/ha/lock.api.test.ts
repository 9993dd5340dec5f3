import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { GUESTS, HA_RESOURCES } from "../../crds/index.ts";
import { whyNoControlPlane } from "../../lib/kube/testing/control-plane/index.ts";
import { CrmWorlds } from "./testing/index.ts";

const skip = whyNoControlPlane() ?? false;

describe("a lock that a fenced node left", { skip }, () => {
  let worlds: CrmWorlds;
  before(async () => {
    worlds = await CrmWorlds.start();
  });
  after(async () => {
    await worlds?.stop();
  });

  it("is removed if its operation ended with the node, and kept if it marks an incomplete guest", async () => {
    const world = await worlds.world({ namespace: "locks", nodes: ["n1", "n2", "n3"] });
    const locks = { web1: "Backup", web2: "SnapshotDelete", web3: "Create" };
    const status = async (name: string) => (await world.get(HA_RESOURCES, name)).status;
    for (const name of Object.keys(locks)) await world.guest(name, "n1");
    for (const name of Object.keys(locks))
      await world.until(`${name} runs`, async () => (await status(name))?.result?.outcome === "Ok");
    await world.pass(2);
    for (const [name, lock] of Object.entries(locks)) {
      const metadata = { name, namespace: world.namespace };
      await world.client.applyStatus(GUESTS, { metadata, status: { lock } }, { fieldManager: "quorate-agent-n1" });
    }
    world.membership(["n2", "n3"]);
    for (const name of Object.keys(locks))
      await world.until(`${name} is given away`, async () => (await status(name))?.nodeName !== "n1");
    const left = await Promise.all(
      Object.keys(locks).map(async (name) => (await world.get(GUESTS, name)).status?.lock),
    );
    assert.deepEqual(left, [undefined, undefined, "Create"]);
  });
});
