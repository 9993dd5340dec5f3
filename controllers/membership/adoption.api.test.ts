import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { after, before, describe, it } from "node:test";
import { controllersClient, RELEASE_NAMESPACE } from "../../charts/quorate/testing.ts";
import {
  CLUSTER_NODES,
  CLUSTERS,
  COROSYNC_CONFIG,
  COROSYNC_KEYS,
  type FoundOnHost,
  GUESTS,
  REPLICATION_JOBS,
} from "../../crds/index.ts";
import { systemClock } from "../../lib/clock.ts";
import { CONFIG_MAPS, KubeClient, NAMESPACES, SECRETS } from "../../lib/kube/index.ts";
import {
  type ControlPlane,
  kindsEstablished,
  startControlPlane,
  whyNoControlPlane,
} from "../../lib/kube/testing/control-plane/index.ts";
import { processLog } from "../../lib/log.ts";
import { guestsController } from "../guests/index.ts";
import { replicationController } from "../replication/index.ts";
import { type RunningController, runController } from "../runtime/index.ts";
import { readPublished } from "./publication.ts";
import { applyAll, condition, eventually, FakeAgent, FakeRing, must, startMembership } from "./testing/index.ts";

// With the controllers of Kubernetes itself: a namespace is to end for real.
const skip = whyNoControlPlane({ cluster: true }) ?? false;
const namespace = "lab";

/** Ordered tests: a namespace is deleted while its hosts and guests keep running, and is then applied again. */
describe("a cluster whose objects are deleted and applied again", { skip }, () => {
  let controlPlane: ControlPlane;
  let client: KubeClient;
  let membership: RunningController;
  let others: RunningController[] = [];
  const ring = new FakeRing();
  const agents = new Map<string, FakeAgent>();
  /** Before all was deleted. */
  let old: { cluster: string; web1: string; version: number; ids: string; key: string };

  const cluster = {
    kind: "Cluster",
    metadata: { name: "lab" },
    spec: {
      links: [{ network: "10.6.0.0/24" }],
      storages: [{ name: "tank", type: "ZFS", dataset: "tank/guests" }],
    },
  };
  const node = (name: string) => ({ kind: "ClusterNode", metadata: { name }, spec: {} });
  const guest = (name: string) => ({
    kind: "Guest",
    metadata: { name },
    spec: {
      initialNodeName: "n1",
      service: { unit: `${name}.service` },
      volumes: [{ name: "root", storageName: "tank", size: "1Gi" }],
    },
  });
  const jobs = ["n3", "n1"].map((target) => ({
    kind: "ReplicationJob",
    metadata: { name: `web1.${target}` },
    spec: { guestName: "web1", targetNodeName: target },
  }));
  const published = async () => readPublished(await client.get(CONFIG_MAPS, { namespace, name: COROSYNC_CONFIG }));
  const adopted = (wanted: string) =>
    eventually(
      `Adopted=${wanted}`,
      () => must(client, CLUSTERS, namespace, "lab"),
      (object) => assert.equal(condition(object, "Adopted"), wanted, JSON.stringify(object.status?.conditions)),
    );
  const ids = async () =>
    (await client.list(CLUSTER_NODES, { namespace })).items
      .map(({ metadata, status }) => `${metadata.name}=${status?.nodeId}`)
      .sort()
      .join(" ");
  /** Marks the nodes as online, as the CRM does. */
  const online = async (names: readonly string[]) => {
    const how = { fieldManager: "quorate-ha", subresource: "status" } as const;
    for (const name of names)
      await client.mergePatch(CLUSTER_NODES, { namespace, name }, { status: { state: "Online" } }, how);
  };
  const loads = () => [...agents.values()].map(({ loaded }) => loaded.length).join(" ");

  before(async () => {
    controlPlane = await startControlPlane({ cluster: true });
    client = KubeClient.fromKubeconfig(controlPlane.kubeconfig);
    const manifests = new URL("../../crds", import.meta.url).pathname;
    await controlPlane.kubectl(["apply", "--server-side", "-f", manifests]);
    await kindsEstablished(controlPlane);
    await controlPlane.kubectl(["create", "namespace", namespace]);
    const controllers = await controllersClient(controlPlane);
    const log = Object.assign(processLog("test"), { level: "silent" });
    membership = await startMembership({ client: controllers, releaseNamespace: RELEASE_NAMESPACE, log });
    const parts = { client: controllers, clock: systemClock, log };
    others = [
      await runController(guestsController(controllers), parts),
      await runController(replicationController(controllers), parts),
    ];
  });
  after(async () => {
    await Promise.allSettled([...agents.values()].map((agent) => agent.stop()));
    await membership?.stop();
    for (const each of others) await each.stop();
    await controlPlane?.stop();
  });

  it("first forms as a new cluster", async () => {
    for (const [index, name] of ["n1", "n2", "n3"].entries())
      agents.set(name, new FakeAgent({ client, ring, namespace, node: name, addresses: [`10.6.0.${index + 1}/24`] }));
    // In an order that gives ids which a second time would not.
    await applyAll(controlPlane, namespace, [cluster, node("n3")]);
    await eventually("n3 has an id", ids, (text) => assert.equal(text, "n3=1"));
    await applyAll(controlPlane, namespace, [node("n1"), node("n2"), guest("web1")]);
    await adopted("True InForce");
    const label = async () => (await client.get(NAMESPACES, { name: namespace }))?.metadata.labels;
    await eventually("the namespace is in use", label, (labels) =>
      assert.equal(labels?.["quorate.dev/in-use"], "true"),
    );
    await eventually("all run", published, (now) => {
      assert.equal(now?.formed, true);
      assert.equal(now.admitted.length, 3);
      assert.equal(
        now.config.nodes.every(({ votes }) => votes === 1),
        true,
      );
      assert.equal(
        [...ring.running.values()].every(({ version }) => version === now.version),
        true,
      );
      assert.equal(ring.running.size, 3);
    });
    await online(["n1", "n2", "n3"]);
    await eventually(
      "it is made where its manifest says",
      () => must(client, GUESTS, namespace, "web1"),
      ({ status }) => assert.equal(status?.nodeName, "n1"),
    );
    await applyAll(controlPlane, namespace, [jobs[0] ?? {}]);
    await eventually(
      "the first job has its id",
      () => must(client, REPLICATION_JOBS, namespace, "web1.n3"),
      ({ status }) => assert.equal(status?.jobId, "100-1"),
    );
    await applyAll(controlPlane, namespace, [jobs[1] ?? {}]);
    // It failed over, or was moved: its manifest says n1 still.
    await client.mergePatch(
      GUESTS,
      { namespace, name: "web1" },
      { status: { nodeName: "n2" } },
      { fieldManager: "quorate-ha", subresource: "status" },
    );
    const web1 = await must(client, GUESTS, namespace, "web1");
    const [object, keys, config] = await Promise.all([
      must(client, CLUSTERS, namespace, "lab"),
      client.get(SECRETS, { namespace: RELEASE_NAMESPACE, name: COROSYNC_KEYS }),
      published(),
    ]);
    const key = keys?.data?.[namespace] ?? assert.fail("no key");
    old = {
      cluster: object.metadata.uid ?? "",
      web1: web1.metadata.uid ?? "",
      version: config?.version ?? 0,
      ids: await ids(),
      key,
    };
    assert.equal(web1.status?.vmid, 100);
    assert.equal(config?.cluster, old.cluster);
    const keyFingerprint = createHash("sha256").update(Buffer.from(key, "base64")).digest("hex");
    const disk = { vmid: 100, volume: "root", storageName: "tank", uid: old.web1 };
    const has: Record<string, Omit<FoundOnHost, "corosyncConf">> = {
      n1: { disks: [{ ...disk, replicaOf: "100-2" }] },
      n2: { guests: [{ name: "web1", running: true, vmid: 100, uids: [old.web1] }], disks: [disk] },
      n3: { disks: [{ ...disk, replicaOf: "100-1" }] },
    };
    for (const [name, agent] of agents) agent.onHost = { keyFingerprint, ...has[name] };
  });

  it("is deleted with its namespace, without changing a host or blocking the deletion", async () => {
    const before = loads();
    await controlPlane.kubectl(["delete", "namespace", namespace, "--wait", "--timeout=120s"]);
    assert.equal(loads(), before);
    assert.deepEqual([...ring.running.keys()].sort(), ["n1", "n2", "n3"], "corosync runs on, everywhere");
    const kept = await client.get(SECRETS, { namespace: RELEASE_NAMESPACE, name: COROSYNC_KEYS });
    assert.equal(kept?.data?.[namespace], old.key, "the key that its hosts run with is kept");
  });

  it("adopts nothing without consent, and reports what it would adopt", async () => {
    // The backup has manifests alone.
    const keys = { namespace: RELEASE_NAMESPACE, name: COROSYNC_KEYS };
    await client.delete(SECRETS, keys);
    await controlPlane.kubectl(["create", "namespace", namespace]);
    await applyAll(controlPlane, namespace, [
      cluster,
      // n4 is new and says nothing: what the others have is known all the same.
      ...["n1", "n2", "n3", "n4"].map(node),
      guest("web0"),
      guest("web1"),
      ...jobs.toReversed(),
    ]);
    await adopted("False NotAdopted");
    const object = await eventually(
      "it says all that it would take",
      () => must(client, CLUSTERS, namespace, "lab"),
      ({ status }) =>
        assert.match(
          status?.conditions?.find(({ type }) => type === "Adopted")?.message ?? "",
          /^the hosts run cluster "lab", version \d+, for an object that is gone\. Nothing is changed.* n3 \(1\), n1 \(2\), n2 \(3\), and web1 \(100\) on n2\. To consent: kubectl quorate adopt -n lab$/,
        ),
    );
    assert.equal(condition(object, "Ready"), "False NotAdopted");
    assert.equal((await client.get(SECRETS, keys))?.data?.[namespace], old.key, "the hosts gave their key");
    await controlPlane.kubectl(["delete", "clusternode", "n4", "-n", namespace, "--timeout=120s"]);
    assert.equal(await published(), undefined);
    assert.equal(await ids(), "n1=undefined n2=undefined n3=undefined");
    const guests = (await client.list(GUESTS, { namespace })).items;
    assert.deepEqual(
      guests.map(({ metadata, status }) => `${metadata.name} ${status?.vmid} ${status?.nodeName}`).sort(),
      ["web0 undefined undefined", "web1 undefined undefined"],
    );
  });

  it("ignores a consent that was restored from a backup", async () => {
    const annotate = `quorate.dev/adopt=${old.cluster}`;
    await controlPlane.kubectl(["annotate", "cluster", "lab", "-n", namespace, annotate]);
    await applyAll(controlPlane, namespace, [{ ...guest("web2") }]);
    await adopted("False NotAdopted");
    assert.equal(await published(), undefined);
  });

  it("with consent it continues: the same members, ids, version, key, vmids, jobs, and its guest where it runs", async () => {
    const before = loads();
    const { metadata } = await must(client, CLUSTERS, namespace, "lab");
    assert.notEqual(metadata.uid, old.cluster);
    await controlPlane.kubectl([
      ...["annotate", "--overwrite", "cluster", "lab", "-n", namespace],
      `quorate.dev/adopt=${metadata.uid}`,
    ]);
    await adopted("True InForce");
    const now = await published();
    assert.deepEqual([now?.version, now?.cluster, now?.formed], [old.version, metadata.uid, true]);
    assert.equal(await ids(), old.ids);
    const web1 = await must(client, GUESTS, namespace, "web1");
    assert.deepEqual(
      [
        web1.status?.nodeName,
        web1.status?.vmid,
        web1.status?.adoptedFrom,
        web1.metadata.annotations?.["quorate.dev/provisioned"],
      ],
      ["n2", 100, [old.web1], "true"],
    );
    for (const [name, id] of [
      ["web1.n3", "100-1"],
      ["web1.n1", "100-2"],
    ] as const)
      await eventually(
        `${name} has the id that its copies name`,
        () => must(client, REPLICATION_JOBS, namespace, name),
        ({ status }) => assert.equal(status?.jobId, id),
      );
    await online(["n1", "n2", "n3"]);
    await eventually(
      "a new guest gets an id that no disk has",
      () => must(client, GUESTS, namespace, "web0"),
      // Ids whose guest did not get them, because an object changed meanwhile, are skipped.
      ({ status }) => assert.ok((status?.vmid ?? 0) > 100, `vmid ${status?.vmid}`),
    );
    await eventually(
      "Ready",
      () => must(client, CLUSTERS, namespace, "lab"),
      (object) => assert.equal(condition(object, "ConfigInSync"), "True InSync"),
    );
    assert.equal(loads(), before, "no host loaded anything");
    const kept = await client.get(SECRETS, { namespace: RELEASE_NAMESPACE, name: COROSYNC_KEYS });
    assert.equal(kept?.data?.[namespace], old.key);
  });

  it("lets all ClusterNodes go without changing a host, and continues when they are applied again", async () => {
    const [before, { version } = {}] = [loads(), await published()];
    await controlPlane.kubectl(["delete", "clusternodes", "--all", "-n", namespace, "--timeout=120s"]);
    await adopted("False NodeMissing");
    const { status } = await must(client, CLUSTERS, namespace, "lab");
    assert.equal(status?.config?.version, version, "admission still protects the Cluster");
    await applyAll(controlPlane, namespace, ["n1", "n2", "n3"].map(node));
    await adopted("True InForce");
    assert.deepEqual([await ids(), (await published())?.version, loads()], [old.ids, version, before]);
  });
});
