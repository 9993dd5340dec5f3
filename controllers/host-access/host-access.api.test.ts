import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { podSecretReader } from "../../agent/cluster/identity/index.ts";
import {
  agentClient,
  agentPodClient,
  controllersClient,
  RELEASE_NAMESPACE as HOME,
  startApiWithAccess,
} from "../../charts/quorate/testing.ts";
import { BACKUP_STORES, BACKUPS, CLUSTER_NODES, CLUSTERS, GUESTS } from "../../crds/index.ts";
import { systemClock } from "../../lib/clock.ts";
import { CONFIG_MAPS, KubeClient, NAMESPACES, NODES, SECRETS, SERVICE_ACCOUNTS } from "../../lib/kube/index.ts";
import { whyNoControlPlane } from "../../lib/kube/testing/control-plane/index.ts";
import { until } from "../../lib/kube/testing/until.ts";
import { processLog } from "../../lib/log.ts";
import { runController } from "../runtime/index.ts";
import { hostKeysController, runHostAccess } from "./index.ts";

const RBAC = "rbac.authorization.k8s.io";
const rbac = (kind) => ({ apiVersion: `${RBAC}/v1`, kind, plural: `${kind.toLowerCase()}s`, namespaced: true });
const OF_LAB = [
  [SECRETS, { namespace: HOME, name: "quorate-keys.lab" }],
  ...["quorate-fence-devices", "vault", "login"].map((name) => [SECRETS, { namespace: "lab", name }]),
  [CONFIG_MAPS, { namespace: "lab", name: "net" }],
];
const OF_ALL = ["quorate-corosync-keys", "quorate-authorities"].map((name) => [SECRETS, { namespace: HOME, name }]);

describe("the hosts' access to Secrets", { skip: whyNoControlPlane() ?? false }, () => {
  let controlPlane;
  let admin;
  let controllers;
  let running = [];
  const pods = {};
  const put = (type, namespace, name, rest, as = admin) =>
    as.apply(type, { metadata: { namespace, name }, ...rest }, { fieldManager: "test", force: true });
  const label = (name, value) =>
    admin.mergePatch(NODES, { name }, { metadata: { labels: { "quorate.dev/cluster-namespace": value } } }, {});
  const refusal = (work) => work.then(() => "", String);
  const readable = async (reader, objects = OF_LAB) => {
    const refusals = await Promise.all(objects.map(([type, key]) => refusal(reader.get(type, key))));
    return refusals.filter((each) => each === "").length;
  };
  const readsAll = (reader) => until("all Secrets", async () => (await readable(reader)) === OF_LAB.length, 90);

  before(async () => {
    controlPlane = await startApiWithAccess();
    admin = KubeClient.fromKubeconfig(controlPlane.kubeconfig);
    controllers = await controllersClient(controlPlane);
    for (const node of ["n1", "m1", "worker"]) pods[node] = await agentPodClient(controlPlane, node);
    // The cluster `lab` also declares a host that belongs to `lab-2`, and one outside Kubernetes.
    for (const [namespace, nodes] of Object.entries({ lab: ["n1", "m1", "n4"], "lab-2": ["m1"] })) {
      await put(NAMESPACES, undefined, namespace, {});
      await label(nodes[0], namespace);
      await put(CLUSTERS, namespace, "c", { spec: { links: [{ network: "10.6.0.0/24" }] } });
      for (const name of nodes) await put(CLUSTER_NODES, namespace, name, { spec: {} });
    }
    const stringData = { lab: "a", "lab.next": "b", "lab.c.p12": "c", "lab-2": "d" };
    await put(SECRETS, HOME, "quorate-corosync-keys", { stringData });
    await put(BACKUP_STORES, "lab", "vault", { spec: { secretName: "vault", s3: { url: "https://s3.example/b" } } });
    const cloudInit = { password: { secretName: "login", key: "a" }, networkData: { configMapName: "net", key: "a" } };
    await put(GUESTS, "lab", "web1", { spec: { machine: { kernel: "tiny", cloudInit } } });
    const parts = { client: controllers, releaseNamespace: HOME, clock: systemClock, log: processLog("test") };
    running = await Promise.all([...runHostAccess(parts), runController(hostKeysController(parts), parts)]);
  });
  after(async () => {
    await Promise.all(running.map((each) => each.stop()));
    await controlPlane?.stop();
  });

  it("a host reads its cluster's Secrets, in a pod and outside Kubernetes, and only its own keys", async () => {
    for (const reader of [podSecretReader(pods.n1, "lab", "n1"), await agentClient(controlPlane, "lab", "n4")]) {
      await readsAll(reader);
      const { data } = await until("the copy of the keys", () => reader.get(...OF_LAB[0]));
      assert.deepEqual(Object.keys(data), ["lab", "lab.c.p12", "lab.next"]);
      assert.equal(await readable(reader, [...OF_ALL, [SECRETS, { namespace: HOME, name: "quorate-keys.lab-2" }]]), 0);
    }
  });

  it("a plain worker and a host of another cluster read none, with any token that they can get", async () => {
    const ofOther = podSecretReader(pods.m1, "lab-2", "m1");
    await until("the other cluster's keys", () =>
      ofOther.get(SECRETS, { namespace: HOME, name: "quorate-keys.lab-2" }).catch(() => undefined),
    );
    const readers = [ofOther, await agentClient(controlPlane, "lab-2", "n1"), pods.n1];
    for (const node of ["worker", "m1"]) {
      readers.push(pods[node], podSecretReader(pods[node], "lab", node), podSecretReader(pods[node], "lab", "n1"));
      for (const name of ["quorate-controllers", "quorate-agent", "quorate-host.lab.n1"])
        assert.match(await refusal(pods[node].tokenOf({ namespace: HOME, name })), /forbidden/);
    }
    for (const reader of readers) assert.equal(await readable(reader, [...OF_LAB, ...OF_ALL]), 0);
    assert.match(await refusal(readers.at(-2).get(...OF_LAB[0])), /kubectl label node m1 \S+=lab$/);
  });

  it("a plain worker cannot create or delete a cluster's Backups", async () => {
    const backup = (name) => ({
      metadata: { namespace: "lab", name },
      spec: { guestName: "web1", storeName: "vault", id: "a".repeat(64) },
    });
    await pods.n1.create(BACKUPS, backup("found"));
    for (const write of [
      pods.worker.create(BACKUPS, backup("b")),
      pods.worker.delete(BACKUPS, backup("found").metadata),
    ].map(refusal))
      assert.match(await write, /node "worker" is no host of the cluster in namespace "lab"/);
  });

  it("the controllers cannot turn these rights into others", async () => {
    const rule = (resource, name, verb) => ({
      rules: [{ apiGroups: [""], resources: [resource], resourceNames: name ? [name] : [], verbs: [verb] }],
    });
    const bound = (name, subject, role = name) => ({
      roleRef: { apiGroup: RBAC, kind: "Role", name: role },
      subjects: [{ kind: "ServiceAccount", namespace: HOME, name: subject }],
    });
    for (const [type, name, content] of [
      [rbac("Role"), "quorate-controllers", rule("secrets", "a", "get")],
      [rbac("Role"), "quorate-keys.x", rule("secrets", "quorate-keys.lab", "get")],
      [rbac("Role"), "quorate-keys.x", rule("secrets", undefined, "get")],
      [rbac("Role"), "quorate-sign-in.x", rule("serviceaccounts/token", "quorate-controllers", "create")],
      [rbac("RoleBinding"), "quorate-keys.lab", bound("quorate-keys.lab", "quorate-agent")],
      [rbac("RoleBinding"), "quorate-keys.lab", bound("quorate-keys.lab", "quorate-host.lab-2.m1")],
      [rbac("RoleBinding"), "quorate-sign-in.lab", bound("quorate-sign-in.lab", "quorate-controllers")],
      [rbac("RoleBinding"), "quorate-sign-in.x", bound("quorate-sign-in.x", "quorate-agent", "quorate-controllers")],
      [SERVICE_ACCOUNTS, "quorate-agent", {}],
      [SECRETS, "pull-secret", {}],
    ])
      assert.match(
        await refusal(put(type, HOME, name, content, controllers)),
        /denied request/,
        `${type.kind} ${name}`,
      );
    assert.match(await refusal(controllers.delete(...OF_ALL[0])), /denied request/);
  });

  it("access outlasts the Node's label, and ends with the ClusterNode", async () => {
    const account = { namespace: HOME, name: "quorate-host.lab.n1" };
    const token = await pods.n1.tokenOf(account);
    const withOldToken = { get: (type, key) => pods.n1.get(type, key, { token }) };
    await label("n1", null);
    const outside = await agentClient(controlPlane, "lab", "n4");
    await admin.delete(CLUSTER_NODES, { namespace: "lab", name: "n4" });
    await until("n4 has no access", async () => (await readable(outside)) === 0);
    assert.equal(await readable(podSecretReader(pods.n1, "lab", "n1")), OF_LAB.length);

    for (const name of ["n1", "m1"]) await admin.delete(CLUSTER_NODES, { namespace: "lab", name });
    await until("n1 has no access", async () => (await readable(withOldToken)) === 0);
    for (const object of [[SERVICE_ACCOUNTS, account], OF_LAB[0]])
      await until(`${object[1].name} is deleted`, async () => (await admin.get(...object)) === undefined);
  });
});
