/** Runs the CRM in real time against a real API server that pauses repeatedly. Fake agents renew their Leases. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import {
  CLUSTER_NODES,
  CLUSTERS,
  CRM_HOLDER,
  HA_RESOURCES,
  MEMBERSHIP_ANNOTATION,
  nodeLeaseName,
} from "../../crds/index.ts";
import { systemClock } from "../../lib/clock.ts";
import { LEASES, leaseHolder, microTime } from "../../lib/kube/index.ts";
import { whyNoControlPlane } from "../../lib/kube/testing/control-plane/index.ts";
import { timePasses, until } from "../../lib/kube/testing/until.ts";
import { processLog } from "../../lib/log.ts";
import { timingsToFenceBy } from "../timings-in-force.ts";
import { Crm } from "./index.ts";
import { type CrmWorld, CrmWorlds } from "./testing/index.ts";

const skip = whyNoControlPlane() ?? false;
const RENEWAL_MS = 1_000;
/** For rounds and renewals on a busy machine. */
const SLACK_MS = 30_000;

describe("an API server that comes and goes after an outage", { skip, timeout: 900_000 }, () => {
  let worlds: CrmWorlds;
  let world: CrmWorld;
  const agents = new Map<string, AbortController>();
  const key = (node: string) => ({ namespace: world.namespace, name: nodeLeaseName(node) });
  const holderOf = async (node: string) => {
    const lease = await world.client.get(LEASES, key(node));
    return lease === undefined ? undefined : leaseHolder(lease);
  };

  /** Keeps renewing the node's Lease with a report of these members. */
  const agent = (node: string, members: readonly number[]) => {
    agents.get(node)?.abort();
    const end = new AbortController();
    agents.set(node, end);
    const nodeId = world.options.nodes.indexOf(node) + 1;
    const report = { ringId: `1.${members.join("")}`, quorate: true, members, nodeId };
    void (async () => {
      while (!end.signal.aborted) {
        const renewal = {
          metadata: { annotations: { [MEMBERSHIP_ANNOTATION]: JSON.stringify(report) } },
          spec: { renewTime: microTime(systemClock.wallMs()) },
        };
        await world.client
          .mergePatch(LEASES, key(node), renewal, { fieldManager: "test", signal: end.signal })
          .catch(() => undefined);
        await timePasses(RENEWAL_MS, "an agent renews so often");
      }
    })();
  };

  before(async () => {
    worlds = await CrmWorlds.start();
    world = await worlds.world({
      namespace: "flaps",
      nodes: ["n1", "n2", "n3"],
      cluster: { tokenMilliseconds: 1000, ha: { watchdogTimeoutSeconds: 5 } },
    });
    const config = { watchdogTimeoutSeconds: 5, longestWatchdogTimeoutSeconds: 5 };
    await world.client.mergePatch(
      CLUSTERS,
      { namespace: "flaps", name: "lab" },
      { status: { config } },
      { fieldManager: "test", subresource: "status" },
    );
    for (const node of world.options.nodes) await world.guest(`on-${node}`, node);
    await world.until("all run", async () => {
      const { items } = await world.client.list(HA_RESOURCES, { namespace: "flaps" });
      return items.length === 3 && items.every(({ status }) => status?.state === "Started");
    });
    await world.pass(3);
  });
  after(async () => {
    for (const each of agents.values()) each.abort();
    await worlds?.stop();
  });

  it("fences only the host that died, no earlier than the fence delay after it became stable again", async () => {
    const { controlPlane } = worlds;
    const cluster = await world.get(CLUSTERS, "lab");
    const { items: nodes } = await world.client.list(CLUSTER_NODES, { namespace: "flaps" });
    const result = timingsToFenceBy({ cluster, nodes });
    assert.ok(result.ok);
    const { fenceDelay, leaseDuration, reportFreshness } = result.timings;

    const { controllers } = world.options.server;
    const crm = new Crm({ client: controllers, clock: systemClock, log: processLog("test"), instance: "test" });
    const end = new AbortController();
    for (const node of world.options.nodes) agent(node, [1, 2, 3]);
    await crm.start();
    const leads = crm.lead({ identity: "test", incarnation: "real", mayAct: () => true, signal: end.signal });
    try {
      // Long enough for a fence proof, if unobserved time were wrongly counted.
      controlPlane.pauseApiServer();
      await timePasses(1_000, "the server answers nobody");
      agents.get("n3")?.abort();
      for (const node of ["n1", "n2"]) agent(node, [1, 2]);
      await timePasses(fenceDelay.milliseconds + leaseDuration.milliseconds, "a proof would be whole");
      for (let flap = 0; flap < 5; flap += 1) {
        controlPlane.resumeApiServer();
        await timePasses(4_000, "too short for a proof");
        assert.notEqual(await holderOf("n3"), CRM_HOLDER, "no proof is whole yet");
        controlPlane.pauseApiServer();
        await timePasses(reportFreshness.milliseconds + 2_000, "reports become stale");
      }
      controlPlane.resumeApiServer();
      const back = systemClock.elapsedMs();
      const status = async () => (await world.get(HA_RESOURCES, "on-n3")).status;
      const limit = (fenceDelay.milliseconds + SLACK_MS) / 1000;
      await until("the dead host is fenced", async () => (await status())?.nodeName !== "n3", limit);
      const took = systemClock.elapsedMs() - back;
      assert.ok(took >= fenceDelay.milliseconds - 500, `${took} ms after the return`);
      assert.deepEqual(await Promise.all(["n1", "n2"].map(holderOf)), ["n1/boot", "n2/boot"]);
      for (const node of ["n1", "n2"])
        assert.equal((await world.get(HA_RESOURCES, `on-${node}`)).status?.nodeName, node);
    } finally {
      controlPlane.resumeApiServer();
      end.abort();
      await leads;
      await crm.stop();
    }
  });
});
