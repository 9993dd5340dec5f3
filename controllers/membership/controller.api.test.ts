import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { controllersClient, RELEASE_NAMESPACE } from "../../charts/quorate/testing.ts";
import {
  CLUSTER_NODES,
  CLUSTERS,
  COROSYNC_CONFIG,
  COROSYNC_KEYS,
  CRM_HOLDER,
  GUESTS,
  nodeLeaseName,
} from "../../crds/index.ts";
import {
  CONFIG_MAPS,
  type ConfigMap,
  KubeClient,
  LEASES,
  releaseLease,
  SECRETS,
  takeLease,
  WatchCache,
} from "../../lib/kube/index.ts";
import { type ControlPlane, whyNoControlPlane } from "../../lib/kube/testing/control-plane/index.ts";
import type { RunningController } from "../runtime/index.ts";
import { readPublished } from "./publication.ts";
import {
  applyAll,
  condition,
  eventually,
  FakeAgent,
  FakeRing,
  must,
  startApi,
  startMembership,
} from "./testing/index.ts";

const skip = whyNoControlPlane() ?? false;

describe("the membership controller", { skip }, () => {
  let controlPlane: ControlPlane;
  let client: KubeClient;
  let controller: RunningController;
  const ring = new FakeRing();
  const agents = new Map<string, FakeAgent>();
  const namespace = "lab";
  /** What was published, as the agents saw it. */
  const history: string[] = [];
  let watch: WatchCache<ConfigMap>;

  const cluster = (networks: string[], more: object = {}) => ({
    kind: "Cluster",
    metadata: { name: "lab" },
    spec: { links: networks.map((network) => ({ network })), ...more },
  });
  const node = (name: string, spec: object = {}) => ({ kind: "ClusterNode", metadata: { name }, spec });
  const host = (n: number, addresses = [`10.6.0.${n}/24`, `10.6.1.${n}/24`, `10.6.9.${n}/24`]) => {
    const agent = new FakeAgent({ client, ring, namespace, node: `n${n}`, addresses });
    agents.set(`n${n}`, agent);
    return agent;
  };
  const published = async () => readPublished(await client.get(CONFIG_MAPS, { namespace, name: COROSYNC_CONFIG }));
  const clusterIs = (ready: string) =>
    eventually(
      `Cluster Ready=${ready}`,
      () => must(client, CLUSTERS, namespace, "lab"),
      (object) => assert.equal(condition(object, "Ready"), ready, JSON.stringify(object.status?.conditions)),
    );
  const nodeIs = (name: string, type: string, wanted: string, limitMs?: number) =>
    eventually(
      `${name} ${type}=${wanted}`,
      () => must(client, CLUSTER_NODES, namespace, name),
      (object) => assert.equal(condition(object, type), wanted, JSON.stringify(object.status?.conditions)),
      limitMs,
    );
  const votes = (config: { nodes: readonly { name: string; votes: number }[] }) =>
    config.nodes.map((one) => `${one.name}:${one.votes}`).join(" ");

  before(async () => {
    controlPlane = await startApi();
    client = KubeClient.fromKubeconfig(controlPlane.kubeconfig);
    await controlPlane.kubectl(["create", "namespace", namespace]);
    watch = new WatchCache({
      client,
      type: CONFIG_MAPS,
      namespace,
      onChange: (key) => {
        const now = readPublished(watch.get(key));
        if (now) history.push(`${now.version} ${votes(now.config)} | ${now.admitted.join(" ")}`);
      },
    });
    await watch.start();
    controller = await startMembership(await asControllers());
  });
  after(async () => {
    for (const agent of agents.values()) await agent.stop();
    await controller?.stop();
    await watch?.stop();
    await controlPlane?.stop();
  });

  const asControllers = async () => ({
    client: await controllersClient(controlPlane),
    releaseNamespace: RELEASE_NAMESPACE,
  });

  it("forms a cluster of three nodes at once", async () => {
    await applyAll(controlPlane, namespace, [
      cluster(["10.6.0.0/24", "10.6.1.0/24"]),
      node("n1"),
      node("n2"),
      node("n3"),
    ]);
    for (const n of [1, 2, 3]) host(n);
    const object = await clusterIs("True Ready");
    assert.deepEqual(object.status?.quorum, {
      ...object.status?.quorum,
      quorate: true,
      expectedVotes: 3,
      totalVotes: 3,
      neededVotes: 2,
      summary: "3/3 (2)",
    });
    assert.deepEqual(object.status?.nodes, { total: 3, online: 3, summary: "3/3" });
    assert.deepEqual(object.status?.config, {
      version: 1,
      transport: "knet",
      cipher: "AES256",
      hash: "SHA256",
      keyGeneration: 1,
      tokenMilliseconds: 3000,
      tokenCoefficientMilliseconds: 125,
      membershipChangeMilliseconds: 6875,
      expectedVotes: 3,
      // Hosts get a longer watchdog timeout only after the CRM leader has confirmed that it waits that long.
      longestWatchdogTimeoutSeconds: 10,
      overrideRisk: { version: 0 },
    });
    assert.equal(condition(object, "TimingsSafe"), "True Safe");
    assert.equal(condition(object, "TopologySound"), "True Sound");
    assert.ok(object.status?.timings?.recoveryBound?.milliseconds);
    assert.equal(object.status?.rollout, undefined);
    assert.deepEqual(
      history.map((line) => line.split(" ")[0]),
      ["1", "1"],
      "one version, then noted as formed",
    );
    const n2 = await nodeIs("n2", "Ready", "True Ready");
    assert.deepEqual(
      [n2.spec.nodeId, n2.status?.nodeId, n2.status?.votes],
      [undefined, 2, 1],
      "the spec is the user's",
    );
    assert.deepEqual(n2.status?.links, [
      { number: 0, address: "10.6.0.2" },
      { number: 1, address: "10.6.1.2" },
    ]);
    const keys = await must(client, SECRETS, RELEASE_NAMESPACE, COROSYNC_KEYS);
    assert.deepEqual(Object.keys(keys.data ?? {}), [namespace]);
    assert.equal(Buffer.from(keys.data?.[namespace] ?? "", "base64").length, 256);
    const config = await must(client, CONFIG_MAPS, namespace, COROSYNC_CONFIG);
    assert.equal(config.data?.keysNamespace, RELEASE_NAMESPACE, "so agents find it");
    assert.deepEqual((await client.list(SECRETS, { namespace })).items, [], "who reads Secrets there reads no key");
  });

  it("shows it in the columns of kubectl", async () => {
    const { stdout } = await controlPlane.kubectl(["get", "quorate", "-n", namespace]);
    assert.match(stdout, /cluster.quorate.dev\/lab +True +True +3\/3 +3\/3 \(2\)/);
    assert.match(stdout, /clusternode.quorate.dev\/n1 +True /);
  });

  it("writes nothing more once all is well", async () => {
    const revisions = async () => {
      const objects = [
        await must(client, CLUSTERS, namespace, "lab"),
        await must(client, CONFIG_MAPS, namespace, COROSYNC_CONFIG),
      ];
      return objects.map(({ metadata }) => metadata.resourceVersion);
    };
    const before = await revisions();
    await controller.stop();
    controller = await startMembership(await asControllers());
    // Waits for several reconciles of the new controller, measured by the agents' renewals.
    const seen = agents.get("n1")?.loaded.length;
    await eventually(
      "looks",
      async () => (await must(client, CLUSTER_NODES, namespace, "n1")).status?.corosync?.running,
      (running) => assert.ok(running),
    );
    await applyAll(controlPlane, namespace, [node("n1", { availability: "Maintenance" })]);
    await eventually(
      "n1 seen",
      () => must(client, CLUSTER_NODES, namespace, "n1"),
      ({ status, metadata }) => assert.equal(status?.observedGeneration, metadata.generation),
    );
    assert.deepEqual(await revisions(), before);
    assert.equal(agents.get("n1")?.loaded.length, seen);
  });

  it("adds a fourth node: the members load it first, then it starts, then it votes", async () => {
    history.length = 0;
    await applyAll(controlPlane, namespace, [node("n4")]);
    await nodeIs("n4", "AgentReady", "False NoAgent");
    host(4);
    await nodeIs("n4", "Ready", "True Ready");
    await clusterIs("True Ready");
    assert.deepEqual(history, [
      "2 n1:1 n2:1 n3:1 n4:0 | n1 n2 n3",
      "2 n1:1 n2:1 n3:1 n4:0 | n1 n2 n3 n4",
      "3 n1:1 n2:1 n3:1 n4:1 | n1 n2 n3 n4",
    ]);
    assert.deepEqual(agents.get("n4")?.loaded, [2, 3]);
  });

  it("says which node has no address on a link, and continues without it", async () => {
    await applyAll(controlPlane, namespace, [node("n5")]);
    host(5, ["10.6.0.5/24", "192.168.1.5/24"]);
    const complaint = /ClusterNode "n5", link 1: no address in 10\.6\.1\.0\/24; it has 10\.6\.0\.5, 192\.168\.1\.5/;
    await eventually(
      "n5 is complained of",
      () => must(client, CLUSTER_NODES, namespace, "n5"),
      (object) => {
        assert.equal(condition(object, "Member"), "False NoAddress");
        assert.match(object.status?.conditions?.find(({ type }) => type === "Member")?.message ?? "", complaint);
      },
    );
    assert.equal((await published())?.version, 3);
    await clusterIs("False Join");
    await controlPlane.kubectl(["delete", "clusternode", "n5", "-n", namespace, "--timeout=120s"]);
    await agents.get("n5")?.stop();
    await clusterIs("True Ready");
  });

  it("keeps a node that a guest needs, then removes it cleanly, and never reuses its id", async () => {
    const guest = {
      kind: "Guest",
      metadata: { name: "web1" },
      spec: { service: { unit: "web1.service" } },
    };
    await applyAll(controlPlane, namespace, [guest]);
    await client.mergePatch(
      GUESTS,
      { namespace, name: "web1" },
      { status: { nodeName: "n4" } },
      { fieldManager: "quorate-guests", subresource: "status" },
    );
    history.length = 0;
    await controlPlane.kubectl(["delete", "clusternode", "n4", "-n", namespace, "--wait=false"]);
    await nodeIs("n4", "Removable", "False Needed");
    // For a few seconds, the condition only says that the removal has yet to begin.
    await eventually(
      "n4 names its guest",
      () => must(client, CLUSTER_NODES, namespace, "n4"),
      ({ status }) =>
        assert.match(
          status?.conditions?.find(({ type }) => type === "Removable")?.message ?? "",
          /guest web1 on n4: when the node is deleted/,
        ),
    );
    await controlPlane.kubectl(["delete", "guest", "web1", "-n", namespace]);
    await eventually(
      "n4 is gone",
      () => client.get(CLUSTER_NODES, { namespace, name: "n4" }),
      (gone) => assert.equal(gone, undefined),
    );
    assert.deepEqual(history, [
      "4 n1:1 n2:1 n3:1 n4:0 | n1 n2 n3 n4",
      "4 n1:1 n2:1 n3:1 n4:0 | n1 n2 n3",
      "5 n1:1 n2:1 n3:1 | n1 n2 n3",
    ]);
    await agents.get("n4")?.stop();
    await applyAll(controlPlane, namespace, [node("n6")]);
    const next = await eventually(
      "n6 has an id",
      () => must(client, CLUSTER_NODES, namespace, "n6"),
      ({ status }) => assert.ok(status?.nodeId),
    );
    assert.ok((next.status?.nodeId ?? 0) > 4, `n6 got ${next.status?.nodeId}`);
    await controlPlane.kubectl(["delete", "clusternode", "n6", "-n", namespace, "--timeout=120s"]);
    await clusterIs("True Ready");
  });

  it("moves a link to another network while the other carries the traffic", async () => {
    const { ringId } = ring;
    await applyAll(controlPlane, namespace, [cluster(["10.6.0.0/24", "10.6.9.0/24"])]);
    await eventually("the link has moved", published, (now) =>
      assert.deepEqual(
        now?.config.nodes.map(({ addresses }) => addresses.at(-1)?.address.replace(/\.\d+$/, "")),
        ["10.6.9", "10.6.9", "10.6.9"],
      ),
    );
    await clusterIs("True Ready");
    assert.equal(ring.ringId, ringId, "the membership lasted");
    const { status } = await must(client, CLUSTER_NODES, namespace, "n1");
    assert.deepEqual(status?.links?.at(1), { number: 1, address: "10.6.9.1" });
  });

  it("ignores and reports a second Cluster", async () => {
    await applyAll(controlPlane, namespace, [
      { kind: "Cluster", metadata: { name: "other" }, spec: { links: [{ network: "10.7.0.0/24" }] } },
    ]);
    const object = await eventually(
      "refused",
      () => must(client, CLUSTERS, namespace, "other"),
      (other) => assert.equal(condition(other, "Ready"), "False SecondCluster"),
    );
    assert.match(object.status?.conditions?.[0]?.message ?? "", /namespace "lab" belongs to Cluster "lab"/);
    await clusterIs("True Ready");
    await controlPlane.kubectl(["delete", "cluster", "other", "-n", namespace]);
  });

  it("expects other votes while an override is set, changes nothing else, and goes back", async () => {
    const expirationTime = new Date(Date.now() + 3_600_000).toISOString().replace(/\.\d+Z/, "Z");
    const override = { quorumOverride: { expectedVotes: 1, reason: "test", expirationTime } };
    await applyAll(controlPlane, namespace, [cluster(["10.6.0.0/24", "10.6.9.0/24"], override)]);
    const object = await eventually(
      "overridden",
      () => must(client, CLUSTERS, namespace, "lab"),
      (one) => assert.equal(condition(one, "QuorumOverridden"), "True Overridden"),
    );
    assert.equal(object.status?.quorum?.expectedVotes, 1);
    await applyAll(controlPlane, namespace, [cluster(["10.6.0.0/24", "10.6.9.0/24"])]);
    const after = await clusterIs("True Ready");
    assert.equal(after.status?.quorum?.expectedVotes, 3);
  });

  it("shows a lost agent within about ten seconds, and takes nothing from its node", async () => {
    const before = (await published())?.version;
    await agents.get("n3")?.stop();
    const lost = await nodeIs("n3", "Ready", "False AgentLost", 15_000);
    assert.equal(condition(lost, "Member"), "True Member");
    await clusterIs("False NodesMissing");
    assert.equal((await published())?.version, before);
    agents.get("n3")?.start();
    await nodeIs("n3", "Ready", "True Ready");
    await clusterIs("True Ready");
  });

  it("does not count the CRM's writes to a fenced node's Lease as heartbeats", async () => {
    const seen: string[] = [];
    const nodes = new WatchCache({
      client,
      type: CLUSTER_NODES,
      namespace,
      onChange: () => seen.push(condition(nodes.get(`${namespace}/n3`), "AgentReady") ?? ""),
    });
    await agents.get("n3")?.stop();
    await nodes.start();
    const key = { namespace, name: nodeLeaseName("n3") };
    const taken = await takeLease(client, await must(client, LEASES, namespace, key.name), {
      holder: CRM_HOLDER,
      durationSeconds: 3600,
    });
    await nodeIs("n3", "AgentReady", "False Fenced");
    seen.length = 0;
    await releaseLease(client, taken);
    await nodeIs("n3", "AgentReady", "False AgentLost", 15_000);
    assert.deepEqual(
      seen.filter((each) => each.startsWith("True")),
      [],
    );
    agents.get("n3")?.start();
    await nodeIs("n3", "Ready", "True Ready");
    await nodes.stop();
    await clusterIs("True Ready");
  });

  it("does not make a new key for nodes that run with the old one, after a restart neither", async () => {
    const key = { namespace: RELEASE_NAMESPACE, name: COROSYNC_KEYS };
    const { data } = await must(client, SECRETS, key.namespace, key.name);
    await controller.stop();
    await client.delete(SECRETS, key);
    controller = await startMembership(await asControllers());
    await eventually(
      "the members' key is kept again",
      () => client.get(SECRETS, key),
      (found) => assert.deepEqual(found?.data, data),
    );
    await clusterIs("True Ready");
  });

  it("moves a key that an older version kept in the cluster's namespace, once", async () => {
    const keys = await must(client, SECRETS, RELEASE_NAMESPACE, COROSYNC_KEYS);
    const authkey = keys.data?.[namespace] ?? "";
    await controller.stop();
    await client.replace(SECRETS, { ...keys, data: { another: "" } });
    await client.create(SECRETS, { metadata: { namespace, name: "quorate-corosync-key" }, data: { authkey } });
    const options = { fieldManager: "test" };
    await client.mergePatch(
      CONFIG_MAPS,
      { namespace, name: COROSYNC_CONFIG },
      { data: { keysNamespace: null } },
      options,
    );
    controller = await startMembership(await asControllers());
    await eventually(
      "the key is moved",
      () => client.get(SECRETS, { namespace, name: "quorate-corosync-key" }),
      (found) => assert.equal(found, undefined),
    );
    const now = await must(client, SECRETS, RELEASE_NAMESPACE, COROSYNC_KEYS);
    assert.deepEqual(now.data, { another: "", [namespace]: authkey });
    await eventually(
      "agents are told where it is",
      () => client.get(CONFIG_MAPS, { namespace, name: COROSYNC_CONFIG }),
      (found) => assert.equal(found?.data?.keysNamespace, RELEASE_NAMESPACE),
    );
    await clusterIs("True Ready");
  });

  it("takes the key along when it is installed in another namespace", async () => {
    const keys = await must(client, SECRETS, RELEASE_NAMESPACE, COROSYNC_KEYS);
    await controller.stop();
    await controlPlane.kubectl(["create", "namespace", "elsewhere"]);
    const { releaseNamespace: _, ...options } = await asControllers();
    controller = await startMembership({ ...options, client, releaseNamespace: "elsewhere" });
    await eventually(
      "agents are told where it is",
      () => client.get(CONFIG_MAPS, { namespace, name: COROSYNC_CONFIG }),
      (found) => assert.equal(found?.data?.keysNamespace, "elsewhere"),
    );
    const moved = await must(client, SECRETS, "elsewhere", COROSYNC_KEYS);
    assert.deepEqual(moved.data, { [namespace]: keys.data?.[namespace] });
    await controller.stop();
    controller = await startMembership(await asControllers());
    await clusterIs("True Ready");
  });

  it("rebuilds a lost published configuration from the running one", async () => {
    const before = await published();
    await client.delete(CONFIG_MAPS, { namespace, name: COROSYNC_CONFIG });
    const now = await eventually("published again", published, (found) => assert.ok(found));
    assert.equal(now?.version, (before?.version ?? 0) + 1);
    assert.deepEqual(
      now?.config.nodes.map(({ nodeId, addresses }) => [nodeId, addresses]),
      before?.config.nodes.map(({ nodeId, addresses }) => [nodeId, addresses]),
    );
    await clusterIs("True Ready");
  });

  it("removes status fields when their object is applied empty", async () => {
    const apply = async (timings: object) => {
      const metadata = { namespace, name: "lab" };
      return client.applyStatus(CLUSTERS, { metadata, status: { timings } }, { fieldManager: "test", force: true });
    };
    await apply({ recoveryBound: { milliseconds: 1, derivation: "test" } });
    await apply({});
    await clusterIs("True Ready");
  });

  it("changes nothing on hosts when their Cluster is deleted and another one is there", async () => {
    await eventually("its owner is known", published, (found) => assert.ok(found?.cluster));
    const before = await published();
    const other = { ...cluster(["10.9.0.0/24"]), metadata: { name: "other" } };
    await applyAll(controlPlane, namespace, [other]);
    await controlPlane.kubectl(["delete", "cluster", "lab", "-n", namespace]);
    await eventually(
      "it says so",
      () => must(client, CLUSTERS, namespace, "other"),
      (object) => assert.equal(condition(object, "Ready"), "False HostsNotHeard"),
    );
    assert.deepEqual(await published(), before);
  });

  it("releases ClusterNodes when the Cluster is gone", async () => {
    await controlPlane.kubectl(["delete", "cluster", "other", "-n", namespace]);
    await controlPlane.kubectl(["delete", "clusternode", "--all", "-n", namespace, "--timeout=120s"]);
  });
});
