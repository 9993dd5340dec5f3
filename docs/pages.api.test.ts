import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { after, before, describe, it } from "node:test";
import { controllersClient, RELEASE_NAMESPACE } from "../charts/quorate/testing.ts";
import { Controllers } from "../controllers/controllers.ts";
import { FakeAgent, FakeRing, startApi } from "../controllers/membership/testing/index.ts";
import { KubeClient } from "../kube/index.ts";
import { type ControlPlane, whyNoControlPlane } from "../kube/testing/control-plane/index.ts";
import { until } from "../kube/testing/until.ts";
import { PLAIN_CLUSTERS, untilClustersAreTaken } from "../lab/installed/index.ts";
import { systemClock } from "../lib/clock.ts";
import { processLog } from "../lib/log.ts";
import { blocksOf, follow, type Reader, type } from "./testing/page.ts";
import { PlayedGuests } from "./testing/played-guests.ts";

/** In the order in which a newcomer reads them: each begins with what the one before it left. */
const PAGES = [
  "create-a-cluster.md",
  "add-a-node.md",
  "put-a-guest-under-ha.md",
  "replicate-a-guest.md",
  "many-guests.md",
  "rotate-the-key.md",
];
const LEADER = "quorate-controllers-7fdbf459d8-w6vwv";
const NODES = ["n1", "n2", "n3", "n4"];
const skip = whyNoControlPlane() ?? false;

/** The controllers are those that ship, and hosts are played. On real hosts, the pages are followed by e2e/scenarios/pages.lab.test.ts. */
describe("a reader who types what the pages say", { skip }, () => {
  let controlPlane: ControlPlane;
  let reader: Reader;
  let controllers: Controllers;
  let leads: Promise<void>;
  let played: { stop(): Promise<void> }[] = [];
  const end = new AbortController();

  const folder = mkdtempSync(join(tmpdir(), "quorate-pages-"));

  before(async () => {
    controlPlane = await startApi();
    const { kubeconfig, binaries } = controlPlane;
    reader = { kubeconfig, path: [dirname(binaries.kubectl ?? ""), join(import.meta.dirname, "../bin")], folder };
    await controlPlane.kubectl(["apply", "-f", PLAIN_CLUSTERS]);
    await untilClustersAreTaken(controlPlane);
    const nodes = NODES.map((name) => ({ apiVersion: "v1", kind: "Node", metadata: { name } }));
    const input = JSON.stringify({ apiVersion: "v1", kind: "List", items: nodes });
    await controlPlane.kubectl(["apply", "-f", "-"], { input });
    // As the chart does.
    await controlPlane.kubectl(["label", "crd", "--all", "app.kubernetes.io/part-of=quorate"]);
    controllers = new Controllers({
      client: await controllersClient(controlPlane),
      clock: systemClock,
      log: processLog("test"),
      identity: LEADER,
      releaseNamespace: RELEASE_NAMESPACE,
      only: ["membership", "guests", "ha", "replication", "policies"],
    });
    await controllers.start();
    leads = controllers.lead({ identity: LEADER, incarnation: "1", mayAct: () => true, signal: end.signal });
    const client = KubeClient.fromKubeconfig(kubeconfig);
    const ring = new FakeRing();
    const hosts = NODES.map((node, index) => {
      const addresses = [`10.6.0.${index + 1}/24`, `10.6.1.${index + 1}/24`];
      return new FakeAgent({ client, ring, namespace: "lab", node, addresses });
    });
    played = [...hosts, new PlayedGuests(client, "lab")];
  });
  after(async () => {
    end.abort();
    await leads;
    for (const each of played) await each.stop();
    await controllers?.stop();
    await controlPlane?.stop();
    rmSync(folder, { recursive: true });
  });

  for (const page of PAGES)
    it(`comes to the end of ${page}`, async () => assert.deepEqual(await follow(page, reader), []));

  it("has a Cluster that suits a lab, without a word of it in the page", async () => {
    const { stdout } = await controlPlane.kubectl(["get", "cluster", "lab", "-n", "lab", "-o", "yaml"]);
    assert.match(stdout, /quorate\.dev\/corosync-sched-rr: "no"/);
  });

  it("can go to v1beta1 and back, as far as api-versions.md says", async () => {
    const name = "haresources.quorate.dev";
    const found = await controlPlane.kubectl(["get", "crd", name, "-o", "json"]);
    const { apiVersion, kind, metadata, spec } = JSON.parse(found.stdout) as Definition;
    const [only] = spec.versions;
    const define = (...versions: [version: string, storage: boolean][]) => {
      const served = versions.map(([version, storage]) => ({ ...only, name: version, storage }));
      const definition = {
        apiVersion,
        kind,
        metadata: { name, labels: metadata.labels },
        spec: { ...spec, versions: served },
      };
      return controlPlane.kubectl(["apply", "--server-side", "--force-conflicts", "-f", "-"], {
        input: JSON.stringify(definition),
      });
    };
    const list = async (version: string) => {
      const path = `/apis/quorate.dev/${version}/namespaces/lab/haresources`;
      const { stdout } = await controlPlane.kubectl(["get", "--raw", path]);
      return (JSON.parse(stdout) as { items: unknown[] }).items.length;
    };
    const before = await list("v1alpha1");
    await define(["v1alpha1", true], ["v1beta1", false]);
    await until("v1beta1 is served", async () => (await list("v1beta1").catch(() => undefined)) === before);
    await define(["v1alpha1", false], ["v1beta1", true]);
    await assert.rejects(define(["v1alpha1", true]), /must remain in spec\.versions/);
    await define(["v1alpha1", true], ["v1beta1", false]);
    const back = blocksOf("api-versions.md").at(-1);
    assert.ok(back);
    await type(back, reader);
    await define(["v1alpha1", true]);
    assert.equal(await list("v1alpha1"), before);
  });
});

interface Definition {
  apiVersion: string;
  kind: string;
  metadata: { labels: object };
  spec: { versions: object[] };
}
