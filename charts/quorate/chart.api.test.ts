import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { promisify } from "node:util";
import { dump, load, loadAll } from "js-yaml";
import { crdManifests } from "../../crds/manifests.ts";
import { asPodOn } from "../../crds/testing/index.ts";
import { ensureBinaries, SHORT_LIVED_GO, whyNotAvailable } from "../../e2e/tools/index.ts";
import { serveHealth } from "../../lib/kube/index.ts";
import {
  type ControlPlane,
  kindsEstablished,
  startControlPlane,
  whyNoControlPlane,
} from "../../lib/kube/testing/control-plane/index.ts";
import { until } from "../../lib/kube/testing/until.ts";
import { LONG } from "../../lib/testing/long.ts";
import manifest from "../../package.json" with { type: "json" };

const chart = import.meta.dirname;
const skip = whyNoControlPlane() ?? whyNotAvailable(["helm"]) ?? false;
const NAMESPACE = "quorate-system";
/** Everything that is optional and needs no other operator's kinds. */
const EVERYTHING = [
  "--set=networkPolicy.restrictEgress=true,apiServer.host=10.6.0.254,controllers.podLabels.a=b,agent.podAnnotations.c=d",
];

/** The one value without a default. */
const IMAGE = "--set=image.repository=registry.example/quorate";

/** The definitions are most of the work of rendering. */
const NO_KINDS = "--set=crds.install=false";

const RIGHTS: Record<string, [verb: string, may: "yes" | "no", what: string][]> = {
  "quorate-agent": [
    ["watch", "yes", "quorate.dev/clusternodes"],
    ["patch", "yes", "quorate.dev/clusternodes/status"],
    ["patch", "yes", "quorate.dev/guests/status"],
    ["patch", "yes", "quorate.dev/haresources/status"],
    ["patch", "yes", "quorate.dev/replicationjobs/status"],
    ["get", "yes", "coordination.k8s.io/leases=quorate-agent-n1"],
    // Agents read all Leases, so that they start no guest that another node reports as running.
    ["list", "yes", "coordination.k8s.io/leases"],
    ["watch", "no", "coordination.k8s.io/leases"],
    ["create", "yes", "coordination.k8s.io/leases"],
    ["update", "yes", "coordination.k8s.io/leases=quorate-agent-n1"],
    ["get", "no", `core/secrets=quorate-corosync-keys@${NAMESPACE}`],
    ["get", "no", "core/secrets=quorate-fence-devices"],
    ["create", "no", `core/serviceaccounts/token@${NAMESPACE}`],
    ["watch", "yes", "core/configmaps=quorate-corosync"],
    ["get", "yes", "core/configmaps=quorate-ca"],
    ["create", "yes", "certificates.k8s.io/certificatesigningrequests"],
    ["get", "yes", "certificates.k8s.io/certificatesigningrequests"],
    ["patch", "no", "quorate.dev/clusternodes"],
    ["patch", "no", "quorate.dev/guests"],
    ["patch", "no", "quorate.dev/clusters/status"],
    ["patch", "no", "quorate.dev/migrations/status"],
    ["patch", "no", "coordination.k8s.io/leases=quorate-agent-n1"],
    ["delete", "no", "coordination.k8s.io/leases=quorate-agent-n1"],
    ["get", "no", "core/secrets=anything"],
    ["list", "no", "core/secrets"],
    ["watch", "no", "core/secrets=quorate-corosync-key"],
    ["get", "no", `core/secrets=quorate-authorities@${NAMESPACE}`],
    ["list", "no", `core/secrets@${NAMESPACE}`],
    ["update", "no", `core/secrets=quorate-corosync-keys@${NAMESPACE}`],
    ["update", "no", "core/configmaps=quorate-corosync"],
    ["create", "no", "core/pods"],
    ["get", "yes", "core/nodes=n1"],
    ["list", "no", "core/nodes"],
    ["patch", "no", "core/nodes=n1"],
    ["list", "no", "certificates.k8s.io/certificatesigningrequests"],
    ["patch", "no", "certificates.k8s.io/certificatesigningrequests/approval"],
  ],
  "quorate-controllers": [
    ["patch", "yes", "quorate.dev/clusters"],
    ["patch", "yes", "quorate.dev/guests"],
    ["patch", "yes", "quorate.dev/clusternodes"],
    ["patch", "yes", "quorate.dev/replicationjobs"],
    ["patch", "yes", "quorate.dev/clusters/status"],
    ["patch", "yes", "quorate.dev/migrations/status"],
    ["delete", "yes", "quorate.dev/migrations"],
    ["delete", "yes", "quorate.dev/replicationjobs"],
    ["watch", "yes", "coordination.k8s.io/leases"],
    ["update", "yes", "coordination.k8s.io/leases=quorate-agent-n1"],
    ["delete", "yes", "coordination.k8s.io/leases=quorate-agent-n1"],
    ["watch", "yes", "core/configmaps=quorate-corosync"],
    ["update", "yes", "core/configmaps=quorate-corosync"],
    ["patch", "yes", "core/configmaps=quorate-ca"],
    ["create", "yes", "coordination.k8s.io/leases@kube-system"],
    ["update", "yes", "coordination.k8s.io/leases=quorate-controllers@kube-system"],
    ["create", "no", `coordination.k8s.io/leases@${NAMESPACE}`],
    ["create", "no", "coordination.k8s.io/leases"],
    ["get", "no", "core/secrets=anything@kube-system"],
    ["get", "yes", `core/secrets=quorate-corosync-keys@${NAMESPACE}`],
    ["patch", "yes", `core/secrets=quorate-authorities@${NAMESPACE}`],
    ["create", "yes", `core/secrets@${NAMESPACE}`],
    ["get", "no", `core/secrets=anything@${NAMESPACE}`],
    ["list", "no", `core/secrets@${NAMESPACE}`],
    // Admission limits this to the hosts' copies of keys: see access.api.test.ts.
    ["delete", "yes", `core/secrets@${NAMESPACE}`],
    ["create", "no", "core/secrets"],
    ["delete", "yes", "core/secrets=quorate-corosync-key"],
    ["delete", "yes", "core/secrets=quorate-ca"],
    ["patch", "yes", "certificates.k8s.io/certificatesigningrequests/approval"],
    ["patch", "yes", "certificates.k8s.io/certificatesigningrequests/status"],
    ["sign", "yes", "certificates.k8s.io/signers=quorate.dev/agent"],
    ["sign", "no", "certificates.k8s.io/signers=kubernetes.io/kube-apiserver-client"],
    ["get", "no", "core/secrets=anything"],
    ["list", "no", "core/secrets"],
    ["update", "no", "quorate.dev/clusters"],
    ["delete", "no", "quorate.dev/clusters"],
    ["patch", "no", "quorate.dev/hagroups"],
    ["update", "no", "quorate.dev/guests"],
    ["patch", "yes", "quorate.dev/guests/status"],
    ["watch", "yes", "core/nodes"],
    ["patch", "no", "core/nodes"],
    ["create", "yes", `core/pods@${NAMESPACE}`],
    ["list", "no", "core/pods"],
    ["patch", "yes", "core/namespaces"],
    ["update", "no", "core/namespaces"],
    ["delete", "no", "core/namespaces"],
    ["create", "no", "quorate.dev/migrations"],
    ["update", "no", "core/secrets=quorate-corosync-key"],
    ["delete", "no", "core/configmaps=quorate-corosync"],
    // Admission limits this to the clones of drills: see access.api.test.ts.
    ["delete", "yes", "quorate.dev/guests"],
    ["delete", "no", "quorate.dev/clusternodes"],
    ["create", "no", "core/pods"],
    ["escalate", "no", "rbac.authorization.k8s.io/clusterroles"],
  ],
};

describe("the chart with helm", { skip }, () => {
  let controlPlane: ControlPlane;
  let helmBinary: string;
  let folder: string;
  before(async () => {
    helmBinary = (await ensureBinaries(["helm"])).helm;
    folder = mkdtempSync(join(tmpdir(), "quorate-chart-"));
    controlPlane = await startControlPlane();
  });
  after(async () => {
    await controlPlane?.stop();
    rmSync(folder, { recursive: true, force: true });
  });

  async function helm(...args: string[]): Promise<string> {
    const homes = Object.fromEntries(
      ["HELM_CACHE_HOME", "HELM_CONFIG_HOME", "HELM_DATA_HOME"].map((name) => [name, join(folder, name)]),
    );
    const env = { ...SHORT_LIVED_GO, ...process.env, ...homes, KUBECONFIG: controlPlane.kubeconfig };
    const { stdout, stderr } = await promisify(execFile)(helmBinary, args, {
      env,
      timeout: 120_000,
      maxBuffer: 64 << 20,
    });
    return stdout + stderr;
  }
  const kubectl = async (...args: string[]) => (await controlPlane.kubectl(args)).stdout;
  const install = (...args: string[]) =>
    helm("install", "quorate", chart, IMAGE, "--namespace", NAMESPACE, "--create-namespace", ...args);
  const uninstall = () => helm("uninstall", "quorate", "--namespace", NAMESPACE);
  const template = async (...args: string[]) =>
    loadAll(await helm("template", "quorate", chart, IMAGE, NO_KINDS, "--namespace", NAMESPACE, ...args)) as Manifest[];

  it("passes helm's own checks", async () => {
    assert.match(await helm("lint", "--strict", chart), /0 chart\(s\) failed/);
  });

  it("refuses values that are wrong, and says which and why", async () => {
    const refused = async (setting: string, why: RegExp) =>
      assert.rejects(helm("template", chart, `--set=${setting}`), why);
    await refused("controllers.replicas=0", /at '\/controllers\/replicas': minimum: got 0, want 1/);
    await refused("controlers.replicas=2", /additional properties 'controlers' not allowed/);
    await refused("logLevel=loud", /at '\/logLevel': value must be one of 'trace', 'debug'/);
    await refused("agent.enabled=perhaps", /at '\/agent\/enabled': got string, want boolean/);
    await refused("image.digest=latest", /at '\/image\/digest': 'latest' does not match pattern/);
    for (const host of ["https://10.6.0.254", "10.6.0.254:6443", "api.example/", "[fd00::1]"])
      await refused(`apiServer.host=${host}`, /at '\/apiServer\/host': '.*' does not match pattern/);
    for (const host of ["", "10.6.0.254", "api-1.example.com", "fd00:6::1"])
      await helm("template", chart, IMAGE, NO_KINDS, `--set=apiServer.host=${host}`);
  });

  it("is accepted by the API server without unknown fields, with all options on and off", async () => {
    const off = [
      "--set=agent.enabled=false,networkPolicy.enabled=false,controllers.podDisruptionBudget=false,controllers.hostNetwork=true",
    ];
    await kubectl("create", "namespace", "dry-run");
    await kubectl("create", "serviceaccount", "default", "--namespace=dry-run");
    // No option changes the kinds, and `startApiWithAccess` applies them strictly too.
    const kinds = LONG ? [] : [NO_KINDS];
    for (const options of [EVERYTHING, off]) {
      const manifests = await helm("template", "quorate", chart, IMAGE, "-n", "dry-run", ...kinds, ...options);
      await controlPlane.kubectl(["apply", "--dry-run=server", "--validate=strict", "-f", "-"], { input: manifests });
    }
  });

  it("makes kinds of the Prometheus operator only when asked", async () => {
    const kinds = async (...args: string[]) => new Set((await template(...args)).map(({ kind }) => kind));
    assert.equal((await kinds()).has("ServiceMonitor"), false);
    const asked = await template(
      "--set=serviceMonitor.enabled=true,prometheusRule.enabled=true,grafanaDashboard.enabled=true",
      "--set=prometheusRule.runbookURL=https://wiki.example/quorate",
    );
    const one = (wanted: string) => asked.find(({ kind }) => kind === wanted);
    assert.ok(one("ServiceMonitor"));
    for (const { annotations } of one("PrometheusRule").spec.groups[0].rules)
      assert.match(annotations.runbook_url, /^https:\/\/wiki\.example\/quorate#[a-z-]+$/);
    const dashboard = asked.find(({ metadata }) => metadata.labels?.grafana_dashboard === "1");
    assert.equal(dashboard.data["quorate.json"], readFileSync(join(chart, "files/dashboard.json"), "utf8"));
  });

  it("installs, shows its kinds to kubectl, and marks them to be kept", async () => {
    assert.match(
      await install(...EVERYTHING),
      new RegExp(`Quorate ${manifest.version} is installed in namespace quorate-system`),
    );
    await kindsEstablished(controlPlane);
    await controlPlane.kubectl(["apply", "-f", "-"], { input: EXAMPLE });
    assert.match(await kubectl("get", "quorate", "--namespace=default"), /cluster\.quorate\.dev\/lab/);
    const policies = "jsonpath={.items[*].metadata.annotations.helm\\.sh/resource-policy}";
    assert.deepEqual(
      (await kubectl("get", "crd", "-o", policies)).split(" "),
      crdManifests().map(() => "keep"),
    );
  });

  if (LONG)
    it("keeps kinds and objects when it is uninstalled", async () => {
      await uninstall();
      assert.equal(
        await kubectl(
          "get",
          "daemonsets,deployments,clusterroles",
          "--all-namespaces",
          "--selector=app.kubernetes.io/name=quorate",
          "-o",
          "name",
        ),
        "",
      );
      assert.match(await kubectl("get", "quorate", "--namespace=default"), /cluster\.quorate\.dev\/lab/);
    });

  if (LONG)
    it("adopts the kept objects when it is reinstalled", async () => {
      await install();
      assert.match(await kubectl("get", "clusters", "--namespace=default"), /lab/);
    });

  if (LONG)
    it("is installed under another name in another namespace after the one command of its documentation", async () => {
      await uninstall();
      const [name, namespace] = ["other", "elsewhere"];
      const again = () => helm("install", name, chart, IMAGE, "--namespace", namespace, "--create-namespace");
      await assert.rejects(again(), /invalid ownership metadata/);
      const documented = readFileSync(join(chart, "README.md"), "utf8").match(/^kubectl annotate crd .*$/m)?.[0] ?? "";
      const command = documented
        .replace("=NAMESPACE", `=${namespace}`)
        .replace("=NAME", `=${name}`)
        .split(/ +/)
        .slice(1);
      await kubectl(...command);
      assert.match(await again(), new RegExp(`Quorate ${manifest.version} is installed in namespace elsewhere`));
      assert.match(await kubectl("get", "quorate", "--namespace=default"), /cluster\.quorate\.dev\/lab/);
      const policies = await kubectl("get", "validatingadmissionpolicies", "-o", "yaml");
      assert.match(policies, /system:serviceaccount:elsewhere:quorate-agent/);
      assert.doesNotMatch(policies, /system:serviceaccount:quorate/, "the accounts of the former installation");
      await helm("uninstall", name, "--namespace", namespace);
      const back = ["--overwrite", "meta.helm.sh/release-name=quorate", `meta.helm.sh/release-namespace=${NAMESPACE}`];
      await kubectl("annotate", "crd", "--selector=app.kubernetes.io/part-of=quorate", ...back);
    });

  if (LONG)
    it("deletes kinds and objects with the release when crds.keep is off", async () => {
      await install("--set=crds.keep=false");
      assert.match(await kubectl("get", "clusters", "--namespace=default"), /lab/);
      await uninstall();
      await kubectl("wait", "--for=delete", "crd", "--selector=app.kubernetes.io/name=quorate", "--timeout=120s");
    });

  if (LONG)
    it("upgrades the kinds of an older release", async () => {
      const older = join(folder, "older");
      cpSync(chart, older, { recursive: true });
      const file = join(older, "files/crds/cluster.yaml");
      const definition = load(readFileSync(file, "utf8")) as Definition;
      for (const version of definition.spec.versions) version.additionalPrinterColumns = [];
      writeFileSync(file, dump(definition));
      const columns = () =>
        kubectl(
          "get",
          "crd",
          "clusters.quorate.dev",
          "-o",
          "jsonpath={.spec.versions[0].additionalPrinterColumns[*].name}",
        );
      await helm("install", "quorate", older, IMAGE, "--namespace", NAMESPACE, "--create-namespace");
      assert.doesNotMatch(await columns(), /Quorate/);
      await helm("upgrade", "quorate", chart, IMAGE, "--namespace", NAMESPACE);
      assert.match(await columns(), /Quorate/);
      const label = "app.kubernetes.io/version=0.2.0";
      await kubectl("label", "--overwrite", "deployment", "quorate-controllers", "-n", NAMESPACE, label);
      await assert.rejects(
        helm("upgrade", "quorate", chart, IMAGE, "--namespace", NAMESPACE),
        /Quorate 0\.2\.0 is installed .* Upgrade to 0\.3\.0 first/,
      );
    });

  it("serves agent metrics at the node's address or the configured one, where the kubelet probes", async () => {
    const agent = async (...args: string[]) => {
      const found = (await template(...args)).find(({ kind }) => kind === "DaemonSet");
      const pod = found?.spec?.template?.spec as AgentPod | undefined;
      assert.ok(pod?.containers[0]);
      return pod.containers[0];
    };
    const usual = await agent();
    assert.deepEqual(usual.args.slice(-2), ["--metrics-address", "$(HOST_IP)"]);
    assert.deepEqual(usual.env.find(({ name }) => name === "HOST_IP")?.valueFrom, {
      fieldRef: { fieldPath: "status.hostIP" },
    });
    assert.equal(usual.livenessProbe.httpGet.host, undefined);
    const local = await agent("--set=agent.metricsAddress=127.0.0.1");
    assert.deepEqual([local.args.at(-1), local.livenessProbe.httpGet.host], ["127.0.0.1", "127.0.0.1"]);
    const everywhere = await agent("--set=agent.metricsAddress=0.0.0.0");
    assert.deepEqual([everywhere.args.at(-1), everywhere.livenessProbe.httpGet.host], ["0.0.0.0", undefined]);
  });

  it("lets agents reach the API server without the cluster's DNS, and at an address of their own", async () => {
    const reach = async (setting: string) =>
      (await template(`--set=${setting}`))
        .filter(({ metadata, spec }) => spec?.template !== undefined && metadata.name !== "quorate-relay")
        .map(({ spec }) => spec?.template?.spec as unknown as AgentPod)
        .map(({ dnsPolicy, containers }) => [
          dnsPolicy,
          containers[0]?.env.find(({ name }) => name === "KUBERNETES_SERVICE_HOST")?.value,
        ]);
    assert.deepEqual(await reach("apiServer.host=api.example,agent.apiServer.host=localhost"), [
      ["Default", "localhost"],
      [undefined, "api.example"],
    ]);
    const [agent] = await reach("apiServer.host=kubernetes.default.svc");
    assert.deepEqual(agent, ["ClusterFirstWithHostNet", "kubernetes.default.svc"]);
    const ofControllers = async (setting: string) => (await reach(setting))[1]?.[0];
    assert.equal(await ofControllers("controllers.hostNetwork=true"), "ClusterFirstWithHostNet");
    assert.equal(await ofControllers("controllers.hostNetwork=true,controllers.hostDNS=true"), "Default");
  });

  it("accepts the values that a parent chart passes", async () => {
    assert.deepEqual(await template("--set=enabled=true,global.site=a"), await template());
  });

  it("runs its parts only on nodes that fit the image", async () => {
    const made = await template("--set=image.architecture=arm64,qnetd.enabled=true,agent.nodeSelector.role=host");
    const fit = { "kubernetes.io/arch": "arm64", "kubernetes.io/os": "linux" };
    assert.deepEqual(
      made.flatMap(({ spec }) => (spec?.template === undefined ? [] : [spec.template.spec?.nodeSelector])),
      [{ ...fit, role: "host" }, fit, fit, fit],
    );
  });

  it("warns when another DaemonSet has the agents' port", async () => {
    const labels = { app: "csi" };
    const spec = { hostNetwork: true, containers: [{ name: "csi", image: "csi", ports: [{ containerPort: 9808 }] }] };
    const other = {
      apiVersion: "apps/v1",
      kind: "DaemonSet",
      metadata: { name: "csi", namespace: "default" },
      spec: { selector: { matchLabels: labels }, template: { metadata: { labels }, spec } },
    };
    await controlPlane.kubectl(["apply", "-f", "-"], { input: JSON.stringify(other) });
    const upgrade = ["upgrade", "--install", "quorate", chart, IMAGE, NO_KINDS];
    const said = await helm(...upgrade, "-n", NAMESPACE, "--dry-run=server");
    assert.deepEqual(said.match(/WARNING: DaemonSet \S+ has port \d+/g), [
      "WARNING: DaemonSet default/csi has port 9808",
    ]);
  });

  it("elects the leader in the configured place, and grants no other rights there", async () => {
    const made = await template("--set=leaderElection.namespace=elections");
    const there = made.filter(({ metadata }) => metadata.namespace === "elections");
    assert.deepEqual(
      there.map(({ kind, rules }) => ({ kind, rules })),
      [
        { kind: "Role", rules: [{ apiGroups: ["coordination.k8s.io"], resources: ["leases"], verbs: ["create"] }] },
        { kind: "RoleBinding", rules: undefined },
      ],
    );
    const text = JSON.stringify(made);
    assert.match(text, /"--leader-election-namespace","elections"/);
    assert.match(text, /request\.namespace == 'elections' && variables\.name == 'quorate-controllers'/);
    assert.doesNotMatch(text, /kube-system/);
  });

  it("never puts two replicas of the controllers on one host", async () => {
    const deployment = (await template()).find(({ kind }) => kind === "Deployment");
    const rule = {
      topologyKey: "kubernetes.io/hostname",
      labelSelector: {
        matchLabels: {
          "app.kubernetes.io/name": "quorate",
          "app.kubernetes.io/instance": "quorate",
          "app.kubernetes.io/component": "controllers",
        },
      },
    };
    assert.deepEqual(deployment?.spec?.template?.spec?.affinity, {
      podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [rule] },
    });
    // Else a new replica would wait for a host that an old one has.
    assert.deepEqual(deployment?.spec?.strategy, {
      type: "RollingUpdate",
      rollingUpdate: { maxUnavailable: 1, maxSurge: 0 },
    });
  });

  it("has a helm test that reports its findings", async () => {
    const pod = (await template()).find(({ kind }) => kind === "Pod") as unknown as TestPod;
    const [program, ...args] = pod.spec.containers[0]?.command ?? [];
    assert.equal(program, "/opt/quorate/bin/node", "the image has no other program that can ask");
    assert.equal(args.pop(), "http://quorate-controllers:8080/readyz");
    const run = (url: string) =>
      promisify(execFile)(process.execPath, [...args, url]).then(
        ({ stdout }) => stdout,
        (error: { code: number; stdout: string }) => `exit ${error.code}: ${error.stdout}`,
      );
    let isReady = true;
    const server = await serveHealth({
      port: 0,
      host: "127.0.0.1",
      ready: { caches: () => (isReady ? undefined : "the caches are not filled yet") },
    });
    const url = `http://127.0.0.1:${server.port}/readyz`;
    assert.equal(await run(url), `${url} answers 200:\nok   caches\nok\n\n`);
    isReady = false;
    assert.match(await run(url), /^exit 1: .* answers 503:\nFAIL caches: the caches are not filled yet/);
    await server.close();
    assert.match(
      await run(url),
      /^exit 1: .* does not answer: .*ECONNREFUSED.*; look at: kubectl -n quorate-system get pods/,
    );
  });

  it("runs controllers that satisfy the restricted pod security standard", async () => {
    const deployment = (await template()).find(({ kind }) => kind === "Deployment");
    await kubectl("create", "namespace", "restricted");
    await kubectl("label", "namespace", "restricted", "pod-security.kubernetes.io/enforce=restricted");
    await kubectl("create", "serviceaccount", "quorate-controllers", "--namespace=restricted");
    const pod = {
      apiVersion: "v1",
      kind: "Pod",
      ...deployment?.spec?.template,
      metadata: { name: "controllers", namespace: "restricted" },
    };
    await controlPlane.kubectl(["create", "--dry-run=server", "-f", "-"], { input: JSON.stringify(pod) });
    const agent = (await template()).find(({ kind }) => kind === "DaemonSet");
    const privileged = { ...pod, ...agent?.spec?.template, metadata: pod.metadata };
    privileged.spec = { ...privileged.spec, serviceAccountName: "quorate-controllers" };
    await assert.rejects(
      controlPlane.kubectl(["create", "--dry-run=server", "-f", "-"], { input: JSON.stringify(privileged) }),
      /violates PodSecurity "restricted/,
    );
  });

  for (const [who, rights] of Object.entries(RIGHTS)) {
    for (const [verb, may, what] of rights) {
      it(`lets ${who} ${may === "yes" ? "" : "not "}${verb} ${what}`, async () => {
        const user = `system:serviceaccount:${NAMESPACE}:${who}`;
        assert.equal(await isAllowed(user, verb, what), may === "yes");
      });
    }
  }

  /** @param what group/resource[/subresource][=name][@namespace], the group of core being "core" */
  async function isAllowed(user: string, verb: string, what: string): Promise<boolean> {
    const [named = "", namespace = "default"] = what.split("@");
    const [path = "", name] = named.split("=");
    const [group = "", resource = "", subresource] = path.split("/");
    const resourceAttributes = {
      namespace,
      verb,
      group: group === "core" ? "" : group,
      resource,
      subresource,
      name,
    };
    const review = {
      apiVersion: "authorization.k8s.io/v1",
      kind: "SubjectAccessReview",
      spec: { user, resourceAttributes },
    };
    // With --raw, kubectl reads no discovery and no OpenAPI document, which is most of its time.
    const create = ["create", "--raw=/apis/authorization.k8s.io/v1/subjectaccessreviews", "-f", "-"];
    const { stdout } = await controlPlane.kubectl(create, { input: JSON.stringify(review) });
    return JSON.parse(stdout).status.allowed;
  }

  it("binds agents to their own node by admission policies for its own service account", async () => {
    const lease = {
      apiVersion: "coordination.k8s.io/v1",
      kind: "Lease",
      metadata: { name: "quorate-agent-n1", namespace: "default" },
    };
    const said = (args: string[]) =>
      controlPlane.kubectl(args, { input: JSON.stringify(lease) }).then(
        () => "accepted",
        (error: Error) => error.message,
      );
    const account = (name: string) => `system:serviceaccount:${NAMESPACE}:quorate-${name}`;
    const create = (as = `--as=${account("agent")}`) => said(["create", "-f", "-", "--dry-run=server", as]);
    const boundTo = (node: string) => asPodOn(controlPlane, account("agent"), node);
    // The API server takes a moment to see a new policy.
    await until("the policy is in force", async () => (await create()).includes("denied"));
    assert.match(await create(), /not bound to a node/);
    assert.match(await create(boundTo("n2")), /the agent of node "n2" may .* Lease "quorate-agent-n2" only/);
    assert.equal(await create(boundTo("n1")), "accepted");
    assert.match(await said(["create", "-f", "-"]), /only its agent and the controllers of Quorate write it/);
    const made = await said(["create", "-f", "-", boundTo("n1")]);
    assert.equal(made, "accepted");
    const remove = ["delete", "lease", lease.metadata.name, "--namespace=default"];
    assert.match(await said(remove), /delete ClusterNode "n1"/);
    assert.equal(await said([...remove, `--as=${account("controllers")}`]), "accepted");
  });

  it("lets namespace viewers see clusters, and only quorate-admin change them", async () => {
    await kubectl("create", "rolebinding", "editor", "--clusterrole=edit", "--user=ed", "--namespace=default");
    await kubectl(
      "create",
      "rolebinding",
      "operator",
      "--clusterrole=quorate-admin",
      "--user=ada",
      "--namespace=default",
    );
    // The aggregation into "view" is the controller-manager's work, which does not run here: its label is what we
    // check.
    assert.match(
      await kubectl("get", "clusterrole", "quorate-view", "-o", "jsonpath={.metadata.labels}"),
      /"rbac\.authorization\.k8s\.io\/aggregate-to-view":"true"/,
    );
    assert.equal(await isAllowed("ed", "create", "quorate.dev/clusternodes"), false);
    assert.equal(await isAllowed("ada", "create", "quorate.dev/clusternodes"), true);
  });
});

interface Manifest {
  kind: string;
  metadata: { name: string; namespace?: string };
  rules?: unknown;
  spec?: { strategy?: unknown; template?: { spec?: Record<string, unknown> } };
}

interface AgentPod {
  dnsPolicy?: string;
  containers: {
    args: string[];
    env: { name: string; value?: string; valueFrom?: unknown }[];
    livenessProbe: { httpGet: { host?: string } };
  }[];
}

interface TestPod {
  spec: { containers: { command: string[] }[] };
}

interface Definition {
  spec: { versions: { additionalPrinterColumns: unknown[] }[] };
}

const EXAMPLE = `
apiVersion: quorate.dev/v1alpha1
kind: Cluster
metadata: {name: lab, namespace: default}
spec:
  links: [{network: 10.6.0.0/24}]
`;
