import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { CLUSTERS, GUESTS, HA_RESOURCES } from "../../crds/index.ts";
import { whyNoControlPlane } from "../../lib/kube/testing/control-plane/index.ts";
import { type CrmWorld, CrmWorlds } from "./testing/index.ts";

const skip = whyNoControlPlane() ?? false;
const NODES = ["n1", "n2", "n3"];
const NAMES = ["s1", "s2", "s3", "s4"];

describe("a command and its answer", { skip }, () => {
  let worlds: CrmWorlds;
  const status = async (world: CrmWorld, name: string) => (await world.get(HA_RESOURCES, name)).status;
  const uids = async (world: CrmWorld) =>
    new Set(await Promise.all(NAMES.map(async (name) => (await status(world, name))?.command?.uid ?? "")));
  const move = (world: CrmWorld, name: string, guest: string, target: string) =>
    world.apply([{ kind: "Migration", metadata: { name }, spec: { guestName: guest, targetNodeName: target } }]);
  const settled = async (world: CrmWorld, name: string, node: string) => {
    const now = await status(world, name);
    return now?.state === "Started" && now.nodeName === node && now.result?.uid === now.command?.uid;
  };

  before(async () => {
    worlds = await CrmWorlds.start();
  });
  after(async () => {
    await worlds?.stop();
  });

  it("are never those of another CRM: with the Cluster recreated, no guest is bound elsewhere while it runs", async () => {
    const world = await worlds.world({ namespace: "anew", nodes: NODES });
    for (const name of NAMES) await world.guest(name, "n1");
    for (const name of NAMES) await world.until(`${name} runs`, () => settled(world, name, "n1"));
    const before = await uids(world);
    const cluster = await world.get(CLUSTERS, "lab");
    await world.client.delete(CLUSTERS, { namespace: world.namespace, name: "lab" });
    await world.pass(1);
    await world.apply([{ kind: "Cluster", metadata: { name: "lab" }, spec: cluster.spec }]);
    await world.publish();
    // The CRM of a namespace without a Cluster is discarded, while the replica remains the leader.
    const epoch = world.incarnation;
    world.newLeader();
    world.incarnation = epoch;
    await world.pass(12);
    // Two commands; counted alone, the fourth would be the one that s2 answered before.
    await move(world, "first", "s4", "n2");
    await world.until("s4 is on n2", () => settled(world, "s4", "n2"));
    // Their agents are slow from now on: what is moved still runs on n1.
    world.obeys = false;
    for (const name of NAMES.slice(0, 3)) await move(world, `last-${name}`, name, "n3");
    await world.pass(8);
    for (const name of NAMES.slice(0, 3)) {
      const { state, nodeName: node, command } = (await status(world, name)) ?? {};
      assert.deepEqual([state, node], ["Relocate", "n1"], name);
      assert.ok(!before.has(command?.uid ?? ""), `${name}: ${command?.uid} was given before`);
      assert.equal((await world.get(GUESTS, name)).status?.nodeName, "n1");
    }
    world.obeys = true;
    for (const name of NAMES.slice(0, 3)) await world.until(`${name} arrives`, () => settled(world, name, "n3"));
  });

  it("belong together: a result that is left over, or that another node's agent wrote, is ignored", async () => {
    const world = await worlds.world({ namespace: "left", nodes: NODES });
    await world.guest("s1", "n1");
    await world.until("s1 runs", () => settled(world, "s1", "n1"));
    world.obeys = false;
    await move(world, "m", "s1", "n2");
    await world.until("it moves", async () => (await status(world, "s1"))?.state === "Relocate");
    const { command } = (await status(world, "s1")) ?? {};
    await world.answer("s1", "n3", command?.uid ?? "", "Ok");
    await world.pass(5);
    assert.deepEqual(
      [(await status(world, "s1"))?.state, (await world.get(GUESTS, "s1")).status?.nodeName],
      ["Relocate", "n1"],
    );
    await world.answer("s1", "n1", command?.uid ?? "", "Ok");
    await world.until("it is given to n2", async () => (await status(world, "s1"))?.nodeName === "n2");
  });
});
