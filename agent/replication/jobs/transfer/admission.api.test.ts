import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { agentClient } from "../../../../charts/quorate/testing.ts";
import { CLUSTER_NODES, type ClusterNode, GUESTS, type Guest } from "../../../../crds/index.ts";
import { startApi } from "../../../../crds/testing/index.ts";
import { type Clock, systemClock } from "../../../../lib/clock.ts";
import { classify } from "../../../../lib/errors.ts";
import { KubeClient, WatchCache } from "../../../../lib/kube/index.ts";
import { type ControlPlane, whyNoControlPlane } from "../../../../lib/kube/testing/control-plane/index.ts";
import { timePasses, until } from "../../../../lib/kube/testing/until.ts";
import { processLog } from "../../../../lib/log.ts";
import { LONG } from "../../../../lib/testing/long.ts";
import { Admission, OUT_OF_TOUCH_MS } from "./admission.ts";

const skip = whyNoControlPlane() ?? false;
const namespace = "lab";
/** The upper limit: a watch must reopen within 5 s of this clock, even on a busy machine. */
const HURRY = 3;

let skippedMs = 0;
/** Runs three times as fast, because these tests wait only for time to pass. */
const hurried: Clock = {
  elapsedMs: () => systemClock.elapsedMs() * HURRY + skippedMs,
  wallMs: () => systemClock.wallMs(),
  sleep: (ms, signal) => systemClock.sleep(ms / HURRY, signal),
};

describe("admission, with watches of a real API server", { skip }, () => {
  let controlPlane: ControlPlane;
  let client: KubeClient;
  let nodes: WatchCache<ClusterNode>;
  let guests: WatchCache<Guest>;
  let admission: Admission;
  const log = Object.assign(processLog("test"), { level: "silent" });

  before(async () => {
    controlPlane = await startApi();
    client = KubeClient.fromKubeconfig(controlPlane.kubeconfig);
    await controlPlane.kubectl(["create", "namespace", namespace]);
    for (const name of ["n1", "n2"])
      await controlPlane.kubectl(["apply", "-f", "-"], {
        input: JSON.stringify({
          apiVersion: "quorate.dev/v1alpha1",
          kind: "ClusterNode",
          metadata: { name, namespace },
          spec: {},
        }),
      });
    // The server, whose clock does not hurry, never ends a watch in time: each lives for as long as the cache bears it.
    const settings = { client: await agentClient(controlPlane, namespace, "n2"), namespace, clock: hurried, log };
    nodes = new WatchCache({ ...settings, type: CLUSTER_NODES });
    guests = new WatchCache({ ...settings, type: GUESTS });
    await Promise.all([nodes.start(), guests.start()]);
    admission = new Admission({
      node: "n2",
      nodes,
      guests,
      running: () => false,
      ledger: { knowsLaterRun: () => false },
    });
  });

  after(async () => {
    await Promise.all([nodes?.stop(), guests?.stop()]);
    await controlPlane?.stop();
  });

  const verdict = (peer: string) => {
    try {
      return admission.isMember(peer) ? "member" : "stranger";
    } catch (error) {
      return classify(error).reason;
    }
  };
  const becomes = (peer: string, wanted: string) => until(`${peer} is ${wanted}`, () => verdict(peer) === wanted);

  it("refuses a node after its removal", async () => {
    assert.equal(verdict("n1"), "member");
    await client.delete(CLUSTER_NODES, { namespace, name: "n1" });
    await becomes("n1", "stranger");
    assert.equal(verdict("n2"), "member");
  });

  if (LONG)
    it("admits members after a long idle period", async () => {
      const end = hurried.elapsedMs() + 2 * OUT_OF_TOUCH_MS;
      while (hurried.elapsedMs() < end) {
        assert.equal(verdict("n2"), "member");
        await timePasses(50, "it is asked again and again");
      }
    });

  it("admits nobody after too long an API server outage, and members again after it", async () => {
    await controlPlane.stopApiServer("SIGKILL");
    await timePasses(200, "what the server had sent is read");
    skippedMs += OUT_OF_TOUCH_MS + 1;
    assert.equal(verdict("n2"), "OutOfTouch");
    await controlPlane.startApiServer();
    await becomes("n2", "member");
    assert.equal(verdict("n1"), "stranger");
  });
});
