import assert from "node:assert/strict";
import { describe, test } from "node:test";
import type { ClusterNode, FenceDevice } from "../../../crds/index.ts";
import { QuorateError } from "../../../lib/errors.ts";
import type { KubeApi } from "../../../lib/kube/index.ts";
import { ManualClock } from "../../../lib/kube/testing/index.ts";
import { DeviceChecks } from "./device-checks.ts";
import type { FenceAgent, Power } from "./fence-agent.ts";

const ipmi: FenceDevice = { name: "ipmi", agent: "fence_ipmilan", level: 1 };

/** The agent of n2, beside n1 and n3. */
class Scene {
  readonly clock = new ManualClock();
  members = ["n1", "n3"];
  quorate = true;
  generation = 1;
  says: Power | Error = "On";
  /** Whether n1 renews its Lease. */
  renews = true;
  asked: string[] = [];
  readonly checks = new DeviceChecks({
    node: "n2",
    namespace: "lab",
    clock: this.clock,
    nodes: () => ["n1", "n2", "n3"].map((name) => this.#node(name)),
    quorate: () => this.quorate,
    members: () => this.members,
    client: {
      get: async () => ({ spec: { renewTime: this.renews ? Math.floor(this.clock.elapsedMs() / 2000) : "t" } }),
    } as unknown as Pick<KubeApi, "get">,
    devices: {
      open: async ({ metadata }) => {
        const status = async () => {
          this.asked.push(metadata.name);
          if (this.says instanceof Error) throw this.says;
          return this.says;
        };
        return [{ status } as unknown as FenceAgent];
      },
    },
  });

  #node(name: string): ClusterNode {
    const metadata = { name, generation: this.generation };
    return { metadata, spec: { fencing: { devices: [ipmi] } } } as unknown as ClusterNode;
  }

  async pass(seconds: number): Promise<string[]> {
    for (let second = 0; second < seconds; second += 1) {
      this.checks.reconcile();
      await this.clock.advance(1000);
    }
    return this.checks.results.map(({ nodeName, outcome }) => `${nodeName} ${outcome}`);
  }
}

describe("the fence devices of a node", () => {
  test("are checked only by the next member, every five minutes and after a change", async () => {
    const scene = new Scene();
    assert.deepEqual(await scene.pass(290), ["n1 Works"]);
    assert.deepEqual(scene.asked, ["n1"]);
    await scene.pass(20);
    assert.deepEqual(scene.asked, ["n1", "n1"]);
    scene.generation = 2;
    await scene.pass(2);
    assert.equal(scene.asked.length, 3);
    scene.members = ["n1"];
    assert.deepEqual(await scene.pass(2), ["n1 Works"], "n3 is lost, and n1 looked after it");
    scene.members = ["n3"];
    assert.deepEqual(await scene.pass(400), ["n1 Works", "n3 Works"], "what is known of a lost node stays");
    scene.quorate = false;
    const { length } = scene.asked;
    await scene.pass(400);
    assert.equal(scene.asked.length, length);
  });

  test("are reported when they do not answer", async () => {
    const scene = new Scene();
    scene.says = new QuorateError("DeviceFailed", "fence device ipmi: no answer");
    assert.deepEqual(await scene.pass(2), ["n1 Failed"]);
    assert.equal(scene.checks.results[0]?.message, "fence device ipmi: no answer");
  });

  test("belong to another host when they report off for a host that keeps working, but not for one that is just dying", async () => {
    const scene = new Scene();
    scene.says = "Off";
    assert.deepEqual(await scene.pass(15), ["n1 Mistaken"]);
    const dying = new Scene();
    dying.says = "Off";
    dying.renews = false;
    assert.deepEqual(await dying.pass(15), ["n1 Works"]);
  });
});
