import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { GUESTS, HA_RESOURCES } from "../../crds/index.ts";
import { whyNoControlPlane } from "../../lib/kube/testing/control-plane/index.ts";
import { eventually } from "../membership/testing/index.ts";
import { type CrmWorld, CrmWorlds } from "./testing/index.ts";

const skip = whyNoControlPlane() ?? false;

describe("two Guests with one vmid", { skip }, () => {
  let worlds: CrmWorlds;
  let world: CrmWorld;
  /** Controllers give no vmid twice. An administrator who repairs a status may. */
  const guest = async (name: string, node: string, vmid: number) => {
    await world.guest(name, node);
    await world.bind(name, node, vmid);
  };
  const conditionsAre = (name: string, wanted: readonly string[], message = /./) =>
    eventually(
      `conditions of ${name}`,
      async () => {
        await world.pass(1);
        return (await world.get(GUESTS, name)).status?.conditions ?? [];
      },
      (conditions) => {
        const unique = conditions.filter(({ type }) => type === "VmidUnique");
        assert.deepEqual(
          unique.map(({ status, reason }) => `${status} ${reason}`),
          wanted,
        );
        for (const each of unique) assert.match(each.message, message);
      },
    );

  before(async () => {
    worlds = await CrmWorlds.start();
    world = await worlds.world({ namespace: "twins", nodes: ["n1", "n2", "n3"] });
  });
  after(() => worlds?.stop());

  it("both report the conflict, and the younger is not started", async () => {
    await guest("a-old", "n1", 100);
    await guest("own", "n3", 101);
    await world.until("a-old runs", async () => (await world.get(GUESTS, "a-old")).status?.state === "Running");
    // The API server counts ages in seconds; of one age the first by name is the older.
    await guest("b-young", "n2", 100);
    await conditionsAre(
      "b-young",
      ["False VmidNotUnique"],
      /^it is not started: Guest "b-young" has vmid 100, as the older/,
    );
    await conditionsAre("a-old", ["False VmidNotUnique"], /^vmid 100 is in younger Guests too \("b-young"\)/);
    await conditionsAre("own", []);
    const young = await world.get(HA_RESOURCES, "b-young");
    assert.deepEqual([young.status?.state, young.status?.command], ["Queued", undefined]);
    const ready = young.status?.conditions?.find(({ type }) => type === "Ready");
    assert.equal(ready?.reason, "VmidNotUnique");
    const old = await world.get(GUESTS, "a-old");
    assert.deepEqual([old.status?.state, old.status?.lastNodeName], ["Running", "n1"], "what its agent says stands");
  });

  it("the remaining one reports a unique vmid and starts when the other is deleted", async () => {
    await worlds.controlPlane.kubectl(["delete", "guest,haresource", "a-old", "-n", "twins"]);
    await conditionsAre("b-young", ["True Unique"]);
    await world.until("b-young runs", async () => (await world.get(GUESTS, "b-young")).status?.state === "Running");
  });
});
