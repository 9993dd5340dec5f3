import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import https from "node:https";
import { after, before, describe, it } from "node:test";
import { load } from "js-yaml";
import { whyNotAvailable } from "../../e2e/tools/index.ts";
import { type ControlPlane, startControlPlane, whyNoControlPlane } from "../../lib/kube/testing/control-plane/index.ts";
import { until } from "../../lib/kube/testing/until.ts";
import { applyAccess, RELEASE_NAMESPACE } from "./testing.ts";

/**
 * Which users may do what with the objects that decide what runs on hosts. The roles view, edit, admin, quorate-view,
 * quorate-operator and quorate-admin are bound in the cluster's namespace; `pod` is the default service account there;
 * `root` is cluster-admin. "write" is an update or a patch, whichever is let through. "operate" changes the one field
 * for the daily work. "-" is a refusal. The controllers do not run here, so no host has been granted a Secret.
 */
const TABLE = `
                                        | view edit admin q-view q-operator q-admin | agent:n1 agent:n2 unit:n1 | controllers | pod root
read    the corosync keys               | -    -    -     -      -          -       | -        -        -       | yes         | -   yes
write   the corosync keys               | -    -    -     -      -          -       | -        -        -       | yes         | -   yes
delete  the corosync keys               | -    -    -     -      -          -       | -        -        -       | -           | -   yes
read    the keys of the authorities     | -    -    -     -      -          -       | -        -        -       | yes         | -   yes
write   the keys of the authorities     | -    -    -     -      -          -       | -        -        -       | yes         | -   yes
delete  the keys of the authorities     | -    -    -     -      -          -       | -        -        -       | -           | -   yes
read    the passwords of fence devices  | -    yes  yes   -      -          -       | -        -        -       | -           | -   yes
write   the passwords of fence devices  | -    yes  yes   -      -          -       | -        -        -       | -           | -   yes
create  a key in the old place          | -    -    -     -      -          -       | -        -        -       | -           | -   -
create  an authority in the old place   | -    -    -     -      -          -       | -        -        -       | -           | -   -
read    ConfigMap quorate-corosync      | yes  yes  yes   -      -          -       | yes      yes      yes     | yes         | -   yes
write   ConfigMap quorate-corosync      | -    -    -     -      -          -       | -        -        -       | yes         | -   yes
delete  ConfigMap quorate-corosync      | -    -    -     -      -          -       | -        -        -       | -           | -   yes
create  ConfigMap quorate-ca            | -    -    -     -      -          -       | -        -        -       | yes         | -   yes
create  a ConfigMap of their own        | -    yes  yes   -      -          -       | -        -        -       | -           | -   yes
read    Lease quorate-agent-n1          | -    yes  yes   -      yes        yes     | yes      yes      yes     | yes         | -   yes
write   Lease quorate-agent-n1          | -    -    -     -      -          -       | yes      -        yes     | yes         | -   -
delete  Lease quorate-agent-n1          | -    -    -     -      -          -       | -        -        -       | yes         | -   -
create  Lease quorate-agent-n3          | -    -    -     -      -          -       | -        -        -       | -           | -   -
create  a Lease of their own            | -    yes  yes   -      -          -       | -        -        -       | -           | -   yes
write   the Lease of the leader         | -    -    -     -      -          -       | -        -        -       | yes         | -   yes
delete  the Lease of the leader         | -    -    -     -      -          -       | -        -        -       | -           | -   yes
create  the Lease of a new scheduler    | -    -    -     -      -          -       | -        -        -       | -           | -   yes
write   the Lease of a scheduler        | -    -    -     -      -          -       | -        -        -       | -           | -   yes
read    Cluster lab                     | yes  yes  yes   yes    yes        yes     | yes      yes      yes     | yes         | -   yes
write   Cluster lab                     | -    -    -     -      -          yes     | -        -        -       | yes         | -   yes
operate Cluster lab                     | -    -    -     -      yes        yes     | -        -        -       | -           | -   yes
state   Cluster lab                     | -    -    -     -      -          -       | -        -        -       | yes         | -   yes
write   ClusterNode n1                  | -    -    -     -      -          yes     | -        -        -       | yes         | -   yes
operate ClusterNode n1                  | -    -    -     -      yes        yes     | -        -        -       | -           | -   yes
report  ClusterNode n1                  | -    -    -     -      -          -       | yes      -        yes     | yes         | -   yes
state   ClusterNode n1                  | -    -    -     -      -          -       | -        -        -       | yes         | -   yes
write   Guest web1                      | -    -    -     -      -          yes     | -        -        -       | yes         | -   yes
report  Guest web1                      | -    -    -     -      -          -       | yes      -        yes     | yes         | -   yes
state   Guest web1                      | -    -    -     -      -          -       | -        -        -       | yes         | -   yes
write   HAResource web1                 | -    -    -     -      -          yes     | -        -        -       | yes         | -   yes
operate HAResource web1                 | -    -    -     -      yes        yes     | -        -        -       | yes         | -   yes
report  HAResource web1                 | -    -    -     -      -          -       | yes      -        yes     | yes         | -   yes
state   HAResource web1                 | -    -    -     -      -          -       | -        -        -       | yes         | -   yes
write   ReplicationJob web1.n2          | -    -    -     -      -          yes     | -        -        -       | yes         | -   yes
operate ReplicationJob web1.n2          | -    -    -     -      yes        yes     | -        -        -       | yes         | -   yes
report  ReplicationJob web1.n2          | -    -    -     -      -          -       | yes      -        yes     | yes         | -   yes
state   ReplicationJob web1.n2          | -    -    -     -      -          -       | -        -        -       | yes         | -   yes
write   HAGroup first                   | -    -    -     -      -          yes     | -        -        -       | -           | -   yes
state   HAGroup first                   | -    -    -     -      -          -       | -        -        -       | yes         | -   yes
write   HARule apart                    | -    -    -     -      -          yes     | -        -        -       | -           | -   yes
state   HARule apart                    | -    -    -     -      -          -       | -        -        -       | yes         | -   yes
write   Migration move-web1             | -    -    -     -      -          yes     | -        -        -       | -           | -   yes
create  Migration back                  | -    -    -     -      yes        yes     | -        -        -       | -           | -   yes
delete  Migration move-web1             | -    -    -     -      yes        yes     | -        -        -       | yes         | -   yes
state   Migration move-web1             | -    -    -     -      -          -       | -        -        -       | yes         | -   yes
delete  Cluster lab                     | -    -    -     -      -          yes     | -        -        -       | -           | -   yes
delete  Guest web1                      | -    -    -     -      -          yes     | -        -        -       | -           | -   yes
`;

const ROLES: Record<string, string> = {
  view: "view",
  edit: "edit",
  admin: "admin",
  "q-view": "quorate-view",
  "q-operator": "quorate-operator",
  "q-admin": "quorate-admin",
};

const ACCOUNTS = `system:serviceaccount:${RELEASE_NAMESPACE}:`;
const NODE_CLAIM = "Impersonate-Extra-authentication.kubernetes.io%2Fnode-name";

/** How each signs in. The roles are those of a user of the column's name. */
const SUBJECTS: Record<string, Record<string, string>> = {
  ...Object.fromEntries(Object.keys(ROLES).map((name) => [name, { "Impersonate-User": name }])),
  "agent:n1": { "Impersonate-User": `${ACCOUNTS}quorate-agent`, [NODE_CLAIM]: "n1" },
  "agent:n2": { "Impersonate-User": `${ACCOUNTS}quorate-agent`, [NODE_CLAIM]: "n2" },
  "unit:n1": { "Impersonate-User": "quorate:agent:lab:n1", "Impersonate-Group": "quorate:agents" },
  controllers: { "Impersonate-User": `${ACCOUNTS}quorate-controllers` },
  pod: { "Impersonate-User": "system:serviceaccount:lab:default" },
  root: { "Impersonate-User": "root" },
};

const skip = whyNoControlPlane({ cluster: true }) ?? whyNotAvailable(["helm"]) ?? false;

// With the controllers of Kubernetes: they make the roles view, edit and admin of what is aggregated.
describe("with the chart's roles and policies", { skip }, () => {
  let controlPlane: ControlPlane;
  let api: Api;
  before(async () => {
    controlPlane = await startControlPlane({ cluster: true });
    api = new Api(controlPlane);
    await applyAccess(controlPlane);
    await controlPlane.kubectl(["create", "namespace", "lab"]);
    for (const each of Object.values(OBJECTS)) if (!each.absent) await api.make(each);
    const bindings = Object.entries(ROLES).map(([name, role]) => binding(name, role, "lab"));
    await controlPlane.kubectl(["apply", "-f", "-"], {
      input: JSON.stringify({ apiVersion: "v1", kind: "List", items: [...bindings, binding("root", "cluster-admin")] }),
    });
    // Roles are aggregated and policies come into force a moment after they are accepted.
    const settles = [
      ["view", "read", "Cluster lab", true],
      ["edit", "create", "a ConfigMap of their own", true],
      ["edit", "write", "ConfigMap quorate-corosync", false],
      ["root", "create", "a key in the old place", false],
      ["controllers", "write", "the Lease of a scheduler", false],
      ["agent:n2", "write", "Lease quorate-agent-n1", false],
      ["root", "delete", "Lease quorate-agent-n1", false],
      ["q-operator", "write", "Cluster lab", false],
    ] as const;
    for (const [who, verb, what, wanted] of settles)
      await until(
        `${who} ${verb} ${what}: ${wanted}`,
        async () => isAllowed(await api.attempt(who, verb, what)) === wanted,
      );
  });
  after(() => controlPlane?.stop());

  const [header = "", ...rows] = TABLE.trim().split("\n");
  const columns = cells(header);
  for (const row of rows) {
    const words = row.split("|")[0]?.trim() ?? "";
    it(`${words.replace(/ +/, " ")}: ${columns.filter((_, i) => cells(row)[i] === "yes").join(", ") || "nobody"}`, async () => {
      const [verb = "", ...rest] = words.split(/ +/);
      const found = await Promise.all(columns.map((who) => api.attempt(who, verb, rest.join(" "))));
      const seen = columns.map((who, i) => `${who}: ${isAllowed(found[i]) ? "yes" : "-"}`);
      const wanted = columns.map((who, i) => `${who}: ${cells(row)[i]}`);
      assert.deepEqual(seen, wanted, JSON.stringify(found, undefined, 1));
    });
  }

  it("a refusal names what to do instead", async () => {
    const says = async (who: string, verb: string, what: string, message: RegExp) =>
      assert.match((await api.attempt(who, verb, what)) ?? "(allowed)", message);
    await says("edit", "write", "ConfigMap quorate-corosync", /change the objects Cluster and ClusterNode instead/);
    await says(
      "edit",
      "write",
      "Lease quorate-agent-n1",
      /use "kubectl quorate maintenance n1 on".*delete ClusterNode "n1"/s,
    );
    await says("edit", "create", "a key in the old place", /keys are in Secrets of the namespace "quorate-system" now/);
  });

  it("an operator changes nothing that decides what runs, where it may run twice, or what is lost", async () => {
    const path = (what: string) => `${OBJECTS[what]?.collection}/${OBJECTS[what]?.object.metadata.name}`;
    for (const [what, change, said] of [
      ["ClusterNode n1", { spec: { watchdog: { module: "iTCO_wdt" } } }, "spec.watchdog"],
      ["ClusterNode n1", { spec: { detach: { confirm: "n1" } } }, "spec.detach"],
      ["ClusterNode n1", { spec: { availability: "Maintenance", votes: 2 } }, "spec.votes"],
      ["ClusterNode n1", { metadata: { annotations: { "quorate.dev/host-off": "x" } } }, "metadata.annotations"],
      [
        "ClusterNode n1",
        { metadata: { labels: { zone: "a" }, finalizers: ["a.b/c"] } },
        "metadata.labels, metadata.finalizers",
      ],
      [
        "Cluster lab",
        { spec: { ha: { disarm: "Freeze", watchdogTimeoutSeconds: 20 } } },
        "spec.ha.watchdogTimeoutSeconds",
      ],
      ["Cluster lab", { spec: { tokenMilliseconds: 2000, ha: { scheduler: null } } }, "spec.tokenMilliseconds"],
      ["Guest web1", { spec: { runStrategy: "Always", onBoot: true } }, "spec.onBoot"],
      ["Guest web1", { metadata: { annotations: { "quorate.dev/provisioned": "true" } } }, "metadata.annotations"],
      ["Cluster lab", { metadata: { annotations: { "quorate.dev/shutdown": "now" } } }, "metadata.annotations"],
      ["Cluster lab", { spec: { ha: { shutdownFromHosts: "Allowed" } } }, "spec.ha.shutdownFromHosts"],
      ["HAResource web1", { spec: { groupName: "first" } }, "spec.groupName"],
      ["ReplicationJob web1.n2", { spec: { removalPolicy: "Keep" } }, "spec.removalPolicy"],
    ] as const) {
      const refusal = (await api.call("q-operator", "PATCH", path(what), change)) ?? "(allowed)";
      assert.match(refusal, /the role quorate-operator may change spec\.[a-zA-Z.]+ of /);
      assert.match(refusal, new RegExp(`and not ${said.replaceAll(".", "\\.")};`));
      assert.equal(await api.call("q-admin", "PATCH", path(what), change), undefined);
    }
    const annotations = { "quorate.dev/request": "Start/1", "quorate.dev/force-stop": "2026-01-01T00:00:00Z" };
    const start = { metadata: { annotations }, spec: { runStrategy: "Manual" } };
    assert.equal(await api.call("q-operator", "PATCH", path("Guest web1"), start), undefined);
    const force = { acceptDataAgeSeconds: 60 };
    const forced = ours("Migration", "back", { guestName: "web1", targetNodeName: "n1", force }, {}).object;
    const migrations = OBJECTS["Migration back"]?.collection ?? "";
    assert.match((await api.call("q-operator", "POST", migrations, forced)) ?? "(allowed)", /without loss of data/);
    assert.equal(await api.call("q-admin", "POST", migrations, forced), undefined);
  });

  it("compromised controllers cannot create a Secret that Kubernetes fills with another account's token", async () => {
    const secret = (more: object, name = "quorate-authorities", namespace = RELEASE_NAMESPACE) => ({
      apiVersion: "v1",
      kind: "Secret",
      ...more,
      metadata: { name, namespace, ...(more as { metadata?: object }).metadata },
    });
    const account = { annotations: { "kubernetes.io/service-account.name": "clusterrole-aggregation-controller" } };
    const token = { type: "kubernetes.io/service-account-token", metadata: account };
    for (const [object, why] of [
      [secret(token, "quorate-ca", "kube-system"), /cannot create resource "secrets"/],
      [
        secret(token, "anything"),
        /may write the Secrets "quorate-corosync-keys", "quorate-authorities" and "quorate-qnetd"/,
      ],
      [secret({ ...token }, "quorate-corosync-keys"), /of the types Opaque and kubernetes.io\/tls only/],
      [secret({ type: "Opaque", metadata: account }, "quorate-corosync-keys"), /none for a service account/],
    ] as const) {
      const { namespace } = object.metadata;
      const path = `/api/v1/namespaces/${namespace}/secrets`;
      await api.call("root", "DELETE", `${path}/${object.metadata.name}`, undefined, false);
      assert.match((await api.call("controllers", "POST", path, object)) ?? "(allowed)", why);
    }
  });

  it("deleting a namespace deletes all its objects", async () => {
    await controlPlane.kubectl(["delete", "cluster,clusternode,guest", "--all", "-n", "lab", "--wait=false"]);
    await controlPlane.kubectl(["delete", "namespace", "lab", "--timeout=120s"]);
  });
});

function cells(row: string): string[] {
  return row.split("|").slice(1).join(" ").trim().split(/ +/);
}

function isAllowed(refusal: string | undefined): boolean {
  return refusal === undefined;
}

interface Thing {
  /** Path of the collection. */
  collection: string;
  object: { apiVersion: string; kind: string; metadata: { name: string; namespace: string }; [field: string]: unknown };
  /** The user under test creates the object. */
  absent?: boolean;
  /** Who creates the object beforehand. The default is the test's administrator. */
  by?: string;
  /** A part of the status that an agent writes, and one that controllers write. */
  report?: object;
  state?: object;
  /** The part of the spec that an operator writes. */
  operation?: object;
}

function thing(
  kind: string,
  name: string,
  content: object,
  more: Partial<Thing> & { namespace?: string; apiVersion?: string } = {},
): Thing {
  const { namespace = "lab", apiVersion = "v1", ...rest } = more;
  const root = apiVersion === "v1" ? "/api/v1" : `/apis/${apiVersion}`;
  return {
    collection: `${root}/namespaces/${namespace}/${kind.toLowerCase()}s`,
    object: { apiVersion, kind, metadata: { name, namespace }, ...content },
    ...rest,
  };
}

function ours(
  kind: string,
  name: string,
  spec: object,
  status: Pick<Thing, "report" | "state" | "operation" | "absent"> & { is?: object },
): Thing {
  const { is, ...rest } = status;
  return thing(kind, name, { spec, ...(is && { status: is }) }, { apiVersion: "quorate.dev/v1alpha1", ...rest });
}

const LEASE = "coordination.k8s.io/v1";
const IN_KUBE_SYSTEM = { apiVersion: LEASE, namespace: "kube-system" };
const held = (holderIdentity: string) => ({ spec: { holderIdentity, leaseTransitions: 1 } });
const OBJECTS: Record<string, Thing> = {
  "the corosync keys": thing("Secret", "quorate-corosync-keys", { type: "Opaque" }, { namespace: RELEASE_NAMESPACE }),
  "the keys of the authorities": thing(
    "Secret",
    "quorate-authorities",
    { type: "Opaque" },
    { namespace: RELEASE_NAMESPACE },
  ),
  "the passwords of fence devices": thing("Secret", "quorate-fence-devices", { type: "Opaque" }),
  "a key in the old place": thing("Secret", "quorate-corosync-key", {}, { absent: true }),
  "an authority in the old place": thing("Secret", "quorate-ca", {}, { absent: true }),
  "ConfigMap quorate-corosync": thing("ConfigMap", "quorate-corosync", { data: { version: "7" } }),
  "ConfigMap quorate-ca": thing("ConfigMap", "quorate-ca", {}, { absent: true }),
  "a ConfigMap of their own": thing("ConfigMap", "settings", {}, { absent: true }),
  "Lease quorate-agent-n1": thing("Lease", "quorate-agent-n1", held("n1/boot"), { apiVersion: LEASE, by: "agent:n1" }),
  "Lease quorate-agent-n3": thing("Lease", "quorate-agent-n3", held(""), { apiVersion: LEASE, absent: true }),
  "a Lease of their own": thing("Lease", "leader", {}, { apiVersion: LEASE, absent: true }),
  "the Lease of the leader": thing("Lease", "quorate-controllers", held("x"), { ...IN_KUBE_SYSTEM, by: "controllers" }),
  "the Lease of a new scheduler": thing("Lease", "a-new-scheduler", held("x"), { ...IN_KUBE_SYSTEM, absent: true }),
  "the Lease of a scheduler": thing("Lease", "a-scheduler", held("x"), IN_KUBE_SYSTEM),
  "Cluster lab": ours(
    "Cluster",
    "lab",
    { links: [{ network: "10.6.0.0/24" }] },
    { state: { leader: "n1" }, operation: { ha: { disarm: "Freeze" } } },
  ),
  "ClusterNode n1": ours(
    "ClusterNode",
    "n1",
    {},
    { report: { linksUp: "2/2" }, state: { votes: 9 }, operation: { availability: "Maintenance" } },
  ),
  "Guest web1": ours(
    "Guest",
    "web1",
    { machine: { kernel: "tiny" } },
    { is: { nodeName: "n1" }, report: { state: "Running" }, state: { nodeName: "n2" } },
  ),
  "HAResource web1": ours(
    "HAResource",
    "web1",
    {},
    {
      is: { state: "Started", nodeName: "n1" },
      report: { result: { uid: "1.1", outcome: "Ok" } },
      operation: { state: "Stopped" },
      state: { nodeName: "n2" },
    },
  ),
  "HAGroup first": ours("HAGroup", "first", { nodes: [{ name: "n1" }] }, { state: { observedGeneration: 1 } }),
  "HARule apart": ours(
    "HARule",
    "apart",
    { guestAffinity: { guestNames: ["web1", "web2"], affinity: "Apart" } },
    { state: { observedGeneration: 1 } },
  ),
  "ReplicationJob web1.n2": ours(
    "ReplicationJob",
    "web1.n2",
    { guestName: "web1", targetNodeName: "n2" },
    {
      is: { sourceNodeName: "n1", targetNodeName: "n2" },
      report: { state: "Running" },
      state: { sourceNodeName: "n2" },
      operation: { runNow: "now" },
    },
  ),
  "Migration move-web1": ours(
    "Migration",
    "move-web1",
    { guestName: "web1", targetNodeName: "n2" },
    { state: { sourceNodeName: "n1" } },
  ),
  "Migration back": ours("Migration", "back", { guestName: "web1", targetNodeName: "n1" }, { absent: true }),
};

function binding(user: string, role: string, namespace?: string): object {
  return {
    apiVersion: "rbac.authorization.k8s.io/v1",
    kind: namespace === undefined ? "ClusterRoleBinding" : "RoleBinding",
    metadata: { name: `test-${user}`, ...(namespace && { namespace }) },
    roleRef: { apiGroup: "rbac.authorization.k8s.io", kind: "ClusterRole", name: role },
    subjects: [{ apiGroup: "rbac.authorization.k8s.io", kind: "User", name: user }],
  };
}

/** Sends requests as a given user. They are dry runs, which go through admission but change nothing. */
class Api {
  readonly #server: string;
  readonly #agent: https.Agent;

  constructor({ kubeconfig }: ControlPlane) {
    const { clusters, users } = load(readFileSync(kubeconfig, "utf8")) as Kubeconfig;
    const decode = (text = "") => Buffer.from(text, "base64");
    this.#server = clusters[0]?.cluster.server ?? "";
    this.#agent = new https.Agent({
      keepAlive: true,
      ca: decode(clusters[0]?.cluster["certificate-authority-data"]),
      cert: decode(users[0]?.user["client-certificate-data"]),
      key: decode(users[0]?.user["client-key-data"]),
    });
  }

  async make({ collection, object, by = "" }: Thing): Promise<void> {
    const problem = await this.call(by, "POST", collection, object, false);
    assert.equal(problem, undefined);
    if (!("status" in object)) return;
    const path = `${collection}/${object.metadata.name}/status`;
    assert.equal(await this.call("", "PATCH", path, { status: object.status }, false), undefined);
  }

  /** @returns why it was refused; undefined when it was not. */
  async attempt(who: string, verb: string, what: string): Promise<string | undefined> {
    const found = OBJECTS[what];
    assert.ok(found, `the table names "${what}", which is no object of this test`);
    const { collection, object, report, state, operation } = found;
    const path = `${collection}/${object.metadata.name}`;
    switch (verb) {
      case "read":
        return this.call(who, "GET", path);
      case "create":
        return this.call(who, "POST", collection, object);
      case "delete":
        return this.call(who, "DELETE", path);
      case "write":
        return this.#change(who, path, { metadata: { annotations: { tried: "yes" } } });
      case "operate":
        return this.#change(who, path, { spec: operation });
      case "report":
        return this.#change(who, `${path}/status`, { status: report });
      case "state":
        return this.#change(who, `${path}/status`, { status: state });
      default:
        throw new Error(`the table has no verb "${verb}"`);
    }
  }

  async #change(who: string, path: string, change: object): Promise<string | undefined> {
    const refusal = await this.call(who, "PATCH", path, change);
    if (refusal === undefined) return undefined;
    const { body } = await this.#exchange("", "GET", path);
    const updated = merged(JSON.parse(body), change);
    const second = await this.call(who, "PUT", path, updated);
    return second === undefined ? undefined : `${refusal}; ${second}`;
  }

  async call(who: string, method: string, path: string, content?: object, dryRun = true): Promise<string | undefined> {
    const query = method === "GET" || !dryRun ? "" : "?dryRun=All";
    const { status, body } = await this.#exchange(who, method, `${path}${query}`, content);
    if (status < 300) return undefined;
    const { message = body } = JSON.parse(body) as { message?: string };
    // Anything else than a refusal would be a mistake of this test.
    assert.ok(!dryRun || status === 403 || status === 422, `${who} ${method} ${path}: ${status} ${message}`);
    return message;
  }

  #exchange(who: string, method: string, path: string, content?: object): Promise<{ status: number; body: string }> {
    const headers = {
      ...SUBJECTS[who],
      "content-type": method === "PATCH" ? "application/merge-patch+json" : "application/json",
    };
    return new Promise((resolve, reject) => {
      const request = https.request(`${this.#server}${path}`, { method, headers, agent: this.#agent }, (response) => {
        let body = "";
        response.setEncoding("utf8");
        response.on("data", (part: string) => {
          body += part;
        });
        response.on("end", () => resolve({ status: response.statusCode ?? 0, body }));
        response.on("error", reject);
      });
      request.on("error", reject);
      request.end(content === undefined ? undefined : JSON.stringify(content));
    });
  }
}

interface Kubeconfig {
  clusters: { cluster: { server: string; "certificate-authority-data": string } }[];
  users: { user: { "client-certificate-data": string; "client-key-data": string } }[];
}

function merged(object: Record<string, unknown>, change: object): Record<string, unknown> {
  const result = { ...object };
  for (const [key, value] of Object.entries(change)) {
    const before = result[key];
    const deepens = typeof value === "object" && value !== null && !Array.isArray(value);
    result[key] = deepens ? merged((before ?? {}) as Record<string, unknown>, value) : value;
  }
  return result;
}
