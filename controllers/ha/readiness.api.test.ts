import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { GUESTS, HA_RESOURCES } from "../../crds/index.ts";
import { whyNoControlPlane } from "../../lib/kube/testing/control-plane/index.ts";
import { CrmWorlds } from "./testing/index.ts";

const skip = whyNoControlPlane() ?? false;

describe("the Ready condition of a guest under HA", { skip }, () => {
  let worlds: CrmWorlds;
  before(async () => {
    worlds = await CrmWorlds.start();
  });
  after(async () => {
    await worlds?.stop();
  });

  it("follows what is answered and seen of the guest, without any decision", async () => {
    const world = await worlds.world({ namespace: "ready", nodes: ["n1", "n2", "n3"] });
    const ready = async () => {
      const { status } = await world.get(HA_RESOURCES, "web1");
      const { status: shown, reason } = status?.conditions?.find(({ type }) => type === "Ready") ?? {};
      return `${shown} ${reason}`;
    };
    const becomes = (wanted: string) => world.until(wanted, async () => (await ready()) === wanted);
    world.obeys = false;
    await world.guest("web1", "n1");
    await becomes("False NotAnswered");
    world.obeys = true;
    await becomes("True Started");
    const command = (await world.get(HA_RESOURCES, "web1")).status?.command?.uid;
    await world.sees("web1", "n1", "Stopped");
    await becomes("False NotRunning");
    await world.sees("web1", "n1", "Running");
    await becomes("True Started");
    world.newLeader();
    await world.pass(3);
    assert.equal(await ready(), "True Started", "a new leader calls nobody silent at once");
    world.reports.delete("n1");
    await becomes("Unknown NotConfirmed");
    assert.equal((await world.get(HA_RESOURCES, "web1")).status?.command?.uid, command, "nothing was commanded anew");
    const seen = { type: "Ready", status: "True", reason: "Running", message: "" } as const;
    await world.sees("web1", "n1", "Running", [{ ...seen, lastTransitionTime: "2026-01-01T00:00:00Z" }]);
    world.membership(["n2", "n3"]);
    const guest = async () => (await world.get(GUESTS, "web1")).status;
    await world.until(
      "its host is lost, and so is what was seen",
      async () => (await guest())?.state === "Unknown",
      20,
    );
    assert.equal((await guest())?.conditions?.find(({ type }) => type === "Ready")?.reason, "NotConfirmed");
  });
});
