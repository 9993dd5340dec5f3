import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { after, before, describe, it } from "node:test";
import { controllersClient, RELEASE_NAMESPACE } from "../../charts/quorate/testing.ts";
import { CLUSTER_NODES, CLUSTERS, COROSYNC_CONFIG, COROSYNC_KEYS } from "../../crds/index.ts";
import { startApi } from "../../crds/testing/index.ts";
import { CONFIG_MAPS, KubeClient, SECRETS } from "../../lib/kube/index.ts";
import { type ControlPlane, whyNoControlPlane } from "../../lib/kube/testing/control-plane/index.ts";
import { processLog } from "../../lib/log.ts";
import { adopt, adoptHost } from "../../plugin/adopt/adopt.ts";
import { proposeImport } from "../../plugin/import/corosync.ts";
import type { RunningController } from "../runtime/index.ts";
import { readForeignCluster } from "./import-conf.ts";
import { readPublished } from "./publication.ts";
import { applyAll, condition, eventually, FakeAgent, FakeRing, must, startMembership } from "./testing/index.ts";

const skip = whyNoControlPlane() ?? false;
const namespace = "web";
const KEY = Buffer.alloc(256, 5);
const THEIRS = `totem {
  version: 2
  cluster_name: web
  config_version: 6
  crypto_cipher: aes256
  crypto_hash: sha256
}
nodelist {
${[1, 2, 3].map((n) => `  node {\n    name: n${n}\n    nodeid: ${n * 10}\n    ring0_addr: 10.6.0.${n}\n  }\n`).join("")}}
quorum {
  provider: corosync_votequorum
}
`;

/** Ordered tests: hosts run a corosync cluster, and Quorate is installed beside it. */
describe("importing a foreign corosync cluster", { skip }, () => {
  let controlPlane: ControlPlane;
  let client: KubeClient;
  let membership: RunningController;
  const ring = new FakeRing();
  const agents: FakeAgent[] = [];
  const published = async () => readPublished(await client.get(CONFIG_MAPS, { namespace, name: COROSYNC_CONFIG }));
  const adopted = (wanted: string) =>
    eventually(
      `Adopted=${wanted}`,
      () => must(client, CLUSTERS, namespace, "web"),
      (object) => assert.equal(condition(object, "Adopted"), wanted, JSON.stringify(object.status?.conditions)),
    );

  before(async () => {
    controlPlane = await startApi();
    client = KubeClient.fromKubeconfig(controlPlane.kubeconfig);
    await controlPlane.kubectl(["create", "namespace", namespace]);
    const log = Object.assign(processLog("test"), { level: "silent" });
    const controllers = await controllersClient(controlPlane);
    membership = await startMembership({ client: controllers, releaseNamespace: RELEASE_NAMESPACE, log });
    const { config = assert.fail() } = readForeignCluster(THEIRS) ?? {};
    for (const { name } of config.nodes) {
      ring.running.set(name, { version: 6, config, admitted: [], formed: true });
      const agent = new FakeAgent({ client, ring, namespace, node: name, addresses: [`10.6.0.${name.slice(1)}/24`] });
      agent.onHost = { corosyncConf: THEIRS, keyFingerprint: createHash("sha256").update(KEY).digest("hex") };
      agent.key.bytes = KEY;
      agents.push(agent);
    }
  });
  after(async () => {
    await Promise.allSettled(agents.map((agent) => agent.stop()));
    await membership?.stop();
    await controlPlane?.stop();
  });

  it("one declared host is enough to propose all objects, and applying them changes nothing on the hosts", async () => {
    await applyAll(controlPlane, namespace, [{ kind: "ClusterNode", metadata: { name: "n2" }, spec: {} }]);
    await eventually(
      "n2 reports its file",
      () => must(client, CLUSTER_NODES, namespace, "n2"),
      ({ status }) => assert.equal(status?.found?.corosyncConf, THEIRS),
    );
    const { manifests } = await proposeImport(client, namespace);
    await controlPlane.kubectl(["apply", "-f", "-"], { input: manifests });
    await adopted("False NotAdopted");
    assert.equal(await published(), undefined);
    const keys = await client.get(SECRETS, { namespace: RELEASE_NAMESPACE, name: COROSYNC_KEYS });
    assert.equal(keys?.data?.[namespace], KEY.toString("base64"), "the key is taken from the members");
  });

  it("with consent all hosts load the configuration of Quorate, once, with their ids", async () => {
    assert.match(await adopt(client, namespace), /which Quorate did not make/);
    await adopted("True InForce");
    await eventually(
      "all load it",
      async () => agents.map(({ loaded }) => loaded.join()).join(" "),
      (loaded) => assert.equal(loaded, "7 7 7"),
    );
    await eventually(
      "nothing is left to do",
      () => must(client, CLUSTERS, namespace, "web"),
      (object) => assert.equal(condition(object, "ConfigInSync"), "True InSync"),
    );
    const now = await published();
    assert.deepEqual(
      now?.config.nodes.map(({ name, nodeId }) => `${name} ${nodeId}`),
      ["n1 10", "n2 20", "n3 30"],
    );
    assert.equal(now.version, 7);
  });

  it("a host whose cluster is abandoned gets a new key, in a cluster of the same name too", async () => {
    const fresh = "fresh";
    await controlPlane.kubectl(["create", "namespace", fresh]);
    const agent = new FakeAgent({
      client,
      ring: new FakeRing(),
      namespace: fresh,
      node: "n9",
      addresses: ["10.6.0.9/24"],
    });
    agents.push(agent);
    agent.onHost = { corosyncConf: THEIRS.replace("cluster_name: web", "cluster_name: fresh"), keyFingerprint: "old" };
    await applyAll(controlPlane, fresh, [
      { kind: "Cluster", metadata: { name: fresh }, spec: { links: [{ network: "10.6.0.0/24" }] } },
      { kind: "ClusterNode", metadata: { name: "n9" }, spec: {} },
    ]);
    const ask = () => must(client, CLUSTERS, fresh, fresh);
    await eventually("it waits", ask, (object) => assert.equal(condition(object, "Adopted"), "False KeyMissing"));
    await adoptHost(client, fresh, "n9");
    await eventually("it begins", ask, (object) => assert.equal(condition(object, "Adopted"), "True InForce"));
    const keys = await client.get(SECRETS, { namespace: RELEASE_NAMESPACE, name: COROSYNC_KEYS });
    assert.equal(Buffer.from(keys?.data?.[fresh] ?? "", "base64").length, 256);
  });
});
