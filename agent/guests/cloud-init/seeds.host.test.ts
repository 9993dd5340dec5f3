import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { gzipSync } from "node:zlib";
import {
  agentClient,
  controllersClient,
  RELEASE_NAMESPACE,
  startApiWithAccess,
} from "../../../charts/quorate/testing.ts";
import { clusterSecretsController } from "../../../controllers/host-access/grants.ts";
import { type RunningController, runController } from "../../../controllers/runtime/index.ts";
import { CLUSTER_NODES, CLUSTERS, GUESTS, type Guest, type GuestCloudInit } from "../../../crds/index.ts";
import { whyNotAvailable } from "../../../e2e/tools/index.ts";
import { systemClock } from "../../../lib/clock.ts";
import {
  CONFIG_MAPS,
  type EventInput,
  KubeClient,
  type KubeObject,
  type ResourceType,
  SECRETS,
} from "../../../lib/kube/index.ts";
import { type ControlPlane, whyNoControlPlane } from "../../../lib/kube/testing/control-plane/index.ts";
import { until } from "../../../lib/kube/testing/until.ts";
import { processLog } from "../../../lib/log.ts";
import { macAddressOf } from "../drivers/index.ts";
import { privateHost, whyNoPrivateHost } from "../images/testing/private-host.ts";
import { Seeds } from "./index.ts";

const skip = whyNoPrivateHost || (whyNoControlPlane() ?? whyNotAvailable(["helm"]) ?? false);
const namespace = "lab";
const KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIA admin: #1";
const RBAC = "rbac.authorization.k8s.io";
const rbac = (kind: string): ResourceType => ({
  apiVersion: `${RBAC}/v1`,
  kind,
  plural: `${kind.toLowerCase()}s`,
  namespaced: true,
});

describe("cloud-init, with the chart's roles and policies", { skip }, () => {
  let controlPlane: ControlPlane;
  let admin: KubeClient;
  let agent: KubeClient;
  let controllers: KubeClient;
  let controller: RunningController;
  let node: Awaited<ReturnType<typeof privateHost>>;
  let seeds: Seeds;
  const events: EventInput[] = [];

  const put = <T extends KubeObject>(
    type: ResourceType<T>,
    name: string,
    content: object,
    as = admin,
    where = namespace,
  ) =>
    as.apply(type, { metadata: { namespace: where, name }, ...content } as never, {
      fieldManager: "test",
      force: true,
    });
  const declare = async (cloudInit: GuestCloudInit, as = admin, more = {}): Promise<Guest> => {
    const networks = [
      { name: "lan", bridge: "br0", address: "192.0.2.10/24", gateway: "192.0.2.1" },
      { name: "wan", bridge: "br1", macAddress: "52:54:00:AB:00:01" },
    ];
    const guest = await put(
      GUESTS,
      "web1",
      { spec: { machine: { kernel: "tiny", networks, cloudInit, ...more } } },
      as,
    );
    return { ...guest, status: { vmid: 100 } };
  };
  const refusal = (work: Promise<unknown>) => work.then(() => "", String);
  const mayRead = async (as: KubeClient, name: string, type: ResourceType = SECRETS) =>
    (await refusal(as.get(type, { namespace, name }))) === "";
  /** Makes the seed as soon as the agent has its rights. @returns a reader of its files */
  const seedOf = async (guest: Guest) => {
    await until("the rights", async () => !/cannot be read/.test(await refusal(seeds.make(guest))), 60);
    const path = (await seeds.make(guest)) ?? "";
    return async (file: string) => {
      await node.host.run("mcopy", ["-n", "-i", path, `::${file}`, "/run/file"], { timeoutMs: 60_000 });
      return (await node.host.readFile("/run/file")) ?? Buffer.alloc(0);
    };
  };
  const parsed = (file: Buffer) => JSON.parse(String(file).replace(/^#cloud-config\n/, ""));

  before(async () => {
    controlPlane = await startApiWithAccess();
    await controlPlane.kubectl(["create", "namespace", namespace]);
    admin = await KubeClient.fromKubeconfig(controlPlane.kubeconfig);
    await put(CLUSTERS, "lab", { spec: { links: [{ network: "10.6.0.0/24" }] } });
    await put(CLUSTER_NODES, "n1", { spec: {} });
    [agent, controllers] = [await agentClient(controlPlane, namespace, "n1"), await controllersClient(controlPlane)];
    const parts = {
      client: controllers,
      releaseNamespace: RELEASE_NAMESPACE,
      clock: systemClock,
      log: processLog("test"),
    };
    controller = await runController(clusterSecretsController(parts), parts);
    node = await privateHost();
    seeds = new Seeds({
      namespace,
      host: node.host,
      secrets: agent,
      events: { event: (event) => void events.push(event) },
    });
  });
  after(async () => {
    await controller?.stop();
    await node?.stop();
    await controlPlane?.stop();
  });

  it("the plain fields become a seed that only root can reach", async () => {
    const guest = await declare({ user: "admin", sshKeys: [`\ufeff${KEY} \r\n`], nameservers: ["192.0.2.53"] });
    const read = await seedOf(guest);
    assert.deepEqual(parsed(await read("meta-data")), { "instance-id": "lab.web1.100", "local-hostname": "web1" });
    const { user, ssh_authorized_keys: keys } = parsed(await read("user-data"));
    assert.deepEqual([user, keys], [{ name: "admin" }, [KEY]]);
    assert.deepEqual(parsed(await read("network-config")).config, [
      {
        type: "physical",
        name: "eth0",
        mac_address: macAddressOf({ namespace, name: "web1" }, 100, "lan"),
        subnets: [{ type: "static", address: "192.0.2.10/24", gateway: "192.0.2.1", dns_nameservers: ["192.0.2.53"] }],
      },
      { type: "physical", name: "eth1", mac_address: "52:54:00:ab:00:01", subnets: [{ type: "dhcp" }] },
    ]);
    const list = async () =>
      (
        await node.host.run("find", ["/run/quorate/seeds", "-mindepth", "1", "-printf", "%P %m\n"], {
          timeoutMs: 60_000,
        })
      ).stdout;
    assert.match(await list(), /^lab.web1 700\nlab.web1\/seed.raw \d+\n$/);
    await seeds.remove("web1");
    assert.equal(await list(), "");
    assert.equal(await seeds.make({ ...guest, spec: {} } as Guest), undefined);
  });

  const REFERENCES = {
    password: { secretName: "web1", key: "password" },
    userData: { secretName: "web1", key: "user" },
    networkData: { configMapName: "net", key: "config" },
  };
  const secret = (data: Record<string, string | Buffer>) =>
    put(SECRETS, "web1", {
      data: Object.fromEntries(
        Object.entries(data).map(([key, value]) => [key, Buffer.from(value).toString("base64")]),
      ),
    });

  it("a new guest waits for missing or invalid data, and names them", async () => {
    const guest = await declare(REFERENCES);
    await assert.rejects(seedOf(guest), {
      reason: "CloudInitDataMissing",
      message: /Secret "web1" does not exist; create it/,
    });
    await secret({ password: "one\ntwo" });
    await assert.rejects(seedOf(guest), { name: "StartRefused", message: /several lines/ });
    await secret({ password: "one" });
    await assert.rejects(seedOf(guest), { reason: "CloudInitDataMissing", message: /has no key "user"/ });
    await secret({ password: "one", user: "#".repeat(600_000) });
    await put(CONFIG_MAPS, "net", { data: { config: "#".repeat(600_000) } });
    await assert.rejects(seedOf(guest), { reason: "CloudInitInvalid", message: /may have 1 MiB/ });
  });

  it("data come as their user meant them, and the plain fields apply beside them", async () => {
    const guest = await declare(REFERENCES);
    const script = "#!/bin/sh\necho grüß\n";
    const saved = `\ufeff${script.replaceAll("\n", "\r\n")}`;
    await put(CONFIG_MAPS, "net", { data: { config: "version: 2\r\n" } });
    for (const user of [Buffer.from(saved), Buffer.from(saved, "utf16le")]) {
      await secret({ password: "a: 'b' \r\n", user });
      const read = await seedOf(guest);
      assert.equal(String(await read("user-data")), script);
      assert.equal(String(await read("network-config")), "version: 2\n");
      assert.equal(parsed(await read("vendor-data")).password, "a: 'b'");
    }
    await secret({ password: "one", user: gzipSync(saved) });
    assert.deepEqual(await (await seedOf(guest))("user-data"), gzipSync(saved));
  });

  it("a guest that has run starts without a deleted Secret, as the same instance", async () => {
    await admin.delete(SECRETS, { namespace, name: "web1" });
    const read = await seedOf({
      ...(await declare(REFERENCES)),
      status: { vmid: 100, startTime: "2030-01-01T00:00:00Z" },
    });
    assert.equal(parsed(await read("meta-data"))["instance-id"], "lab.web1.100");
    assert.equal(String(await read("network-config")), "version: 2\n");
    assert.match(events.at(-1)?.note ?? "", /Secret "web1" does not exist.*starts without its userData/);
  });

  it("agents read what a guest of their cluster names, for as long as it does", async () => {
    const stranger = await agentClient(controlPlane, "other", "n1");
    const pod = await KubeClient.fromKubeconfig(
      await controlPlane.kubeconfigFor({ name: `system:serviceaccount:${RELEASE_NAMESPACE}:quorate-agent` }),
    );
    assert.deepEqual(await Promise.all([agent, pod, stranger, controllers].map((as) => mayRead(as, "web1"))), [
      true,
      false,
      false,
      false,
    ]);
    assert.deepEqual([await mayRead(agent, "net"), await mayRead(agent, "web1", CONFIG_MAPS)], [false, false]);
    assert.match(await refusal(agent.list(SECRETS, { namespace })), /cannot list/);
    await declare({ networkData: REFERENCES.networkData });
    await until("the Secret is taken away", async () => !(await mayRead(agent, "web1")), 60);
    await declare({ user: "admin" });
    await until("the ConfigMap is taken away", async () => !(await mayRead(agent, "net", CONFIG_MAPS)), 60);
  });

  it("naming a Secret requires read access, and the fence devices' Secret cannot be named", async () => {
    const bind = (name: string, kind: string) =>
      put(rbac("RoleBinding"), name, {
        roleRef: { apiGroup: RBAC, kind, name },
        subjects: [{ kind: "User", name: "owner" }],
      });
    await put(rbac("Role"), "one", {
      rules: [{ apiGroups: [""], resources: ["secrets"], resourceNames: ["web1"], verbs: ["get"] }],
    });
    await bind("quorate-admin", "ClusterRole");
    await bind("one", "Role");
    const owner = await KubeClient.fromKubeconfig(await controlPlane.kubeconfigFor({ name: "owner" }));
    const { password, userData } = REFERENCES;
    await until(
      "the owner's rights",
      async () => (await refusal(declare({ password, userData, networkData: userData }, owner))) === "",
      60,
    );
    const foreign = { secretName: "database", key: "password" };
    for (const field of ["password", "userData", "networkData"])
      assert.match(
        await refusal(declare({ [field]: foreign }, owner)),
        /names Secret "database" for cloud-init, which you may not read/,
      );
    await declare({ user: "admin" });
    assert.match(await refusal(declare(REFERENCES, owner)), /names ConfigMap "net"/);
    await declare({ userData: foreign });
    assert.equal(await refusal(declare({ userData: foreign }, owner, { commandLine: "quiet" })), "");
    assert.match(await refusal(declare({ userData: { ...foreign, key: "other" } }, owner)), /may not read/);
    assert.match(
      await refusal(declare({ password: { ...foreign, secretName: "quorate-fence-devices" } })),
      /no machine gets them/,
    );
    await admin.delete(GUESTS, { namespace, name: "web1" });
    assert.match(await refusal(declare({ userData: foreign }, owner)), /may not read/);
  });

  it("the controllers cannot grant other permissions through the Role", async () => {
    const rule = { apiGroups: [""], resources: ["secrets"], resourceNames: ["a"], verbs: ["get"] };
    const role = (change: object, where = namespace, name = "quorate-cloud-init") =>
      refusal(put(rbac("Role"), name, { rules: [{ ...rule, ...change }] }, controllers, where));
    for (const change of [
      { resourceNames: [] },
      { verbs: ["get", "list"] },
      { resources: ["pods"] },
      { apiGroups: ["*"] },
    ])
      assert.match(await role(change), /grants only "get"/);
    assert.match(await role({}, "kube-system"), /no params found/);
    assert.match(await role({}, namespace, "other"), /cannot patch/);
    const roleRef = { apiGroup: RBAC, kind: "Role", name: "quorate-cloud-init" };
    await declare(REFERENCES);
    await until("the Role", () => mayRead(agent, "web1"), 60);
    for (const subject of [
      { kind: "ServiceAccount", name: "quorate-controllers", namespace: RELEASE_NAMESPACE },
      { kind: "User", name: "quorate:agent:other:n1" },
      { kind: "ServiceAccount", name: "quorate-agent", namespace: RELEASE_NAMESPACE },
      { kind: "ServiceAccount", name: "quorate-host.other.n1", namespace: RELEASE_NAMESPACE },
      { kind: "Group", name: "quorate:agents" },
    ])
      assert.match(
        await refusal(put(rbac("RoleBinding"), roleRef.name, { roleRef, subjects: [subject] }, controllers)),
        /agents of this cluster only/,
      );
  });
});
