import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { HA_RESOURCES } from "../../crds/index.ts";
import { whyNoControlPlane } from "../../lib/kube/testing/control-plane/index.ts";
import { type CrmWorld, CrmWorlds } from "./testing/index.ts";

const skip = whyNoControlPlane() ?? false;
const NODES = ["n1", "n2", "n3", "n4", "n5"];

describe("a guest's record across a change of leader", { skip }, () => {
  let worlds: CrmWorlds;
  const world = async (namespace: string) => {
    const made = await worlds.world({ namespace, nodes: NODES });
    await made.guest("web1", "n1");
    await made.until("web1 runs", async () => (await web1(made))?.result?.outcome === "Ok");
    await made.pass(3);
    return made;
  };
  const web1 = async (made: CrmWorld) => (await made.get(HA_RESOURCES, "web1")).status;

  before(async () => {
    worlds = await CrmWorlds.start();
  });
  after(async () => {
    await worlds?.stop();
  });

  it("a guest that was just given to a second node is recovered when that is lost too and the leader with it", async () => {
    const made = await world("guarded");
    made.obeys = false;
    made.membership(["n2", "n3", "n4", "n5"]);
    await made.until("the first failover", async () => (await web1(made))?.nodeName === "n2");
    assert.equal((await web1(made))?.guarded, true);
    made.newLeader();
    made.membership(["n3", "n4", "n5"]);
    await made.until("the second failover", async () => (await web1(made))?.nodeName === "n3", 60);
  });

  it("a leader that starts over after a failed write gives no command the uid of an earlier one", async () => {
    const made = await world("uids");
    const meaning = new Map<string, string>();
    const note = async () => {
      const status = await web1(made);
      const { uid = "", action } = status?.command ?? {};
      const now = `${action} on ${status?.nodeName} in state ${status?.state}`;
      assert.equal(meaning.get(uid) ?? now, now, `command ${uid}`);
      meaning.set(uid, now);
      return status;
    };
    await note();
    made.membership(["n2", "n3", "n4", "n5"]);
    // The take-over of the Lease conflicts in this world: the round's next step works on objects from before it.
    await made.until("the failover", async () => (await note())?.nodeName === "n2");
    assert.ok(meaning.size > 2, [...meaning.values()].join(", "));
  });

  it("an ignored guest is left alone by its agent, and unguarded when it is under HA again", async () => {
    const made = await world("ignored");
    assert.equal((await web1(made))?.guarded, true);
    await made.apply([{ kind: "HAResource", metadata: { name: "web1" }, spec: { state: "Ignored" } }]);
    await made.pass(2);
    const left = await web1(made);
    assert.deepEqual([left?.state, left?.command?.action, left?.guarded], ["Ignored", "None", undefined]);
    assert.equal(left?.conditions?.find(({ type }) => type === "Ready")?.reason, "Ignored");
    made.newLeader();
    made.obeys = false;
    await made.apply([{ kind: "HAResource", metadata: { name: "web1" }, spec: { state: "Started" } }]);
    await made.pass(12);
    assert.equal((await web1(made))?.state, "Started");
    made.membership(["n2", "n3", "n4", "n5"]);
    await made.pass(60);
    assert.deepEqual(
      [(await web1(made))?.state, (await web1(made))?.nodeName],
      ["Started", "n1"],
      "no proof holds for it",
    );
  });
});
