/** Manifests and stored objects of earlier releases, on a real API server with today's chart. */
import assert from "node:assert/strict";
import { cpSync, globSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { execa } from "execa";
import { loadAll } from "js-yaml";
import { FORMER_NAMES } from "../../crds/index.ts";
import {
  type ControlPlane,
  kindsEstablished,
  startControlPlane,
  whyNoControlPlane,
} from "../../lib/kube/testing/control-plane/index.ts";
import { until } from "../../lib/kube/testing/until.ts";
import { LONG } from "../../lib/testing/long.ts";
import { editsOf } from "../../plugin/upgrade/names.ts";
import { upgradeText } from "../../plugin/upgrade/text.ts";
import { applyKinds, listOf, openDefinitions, renderChart, restore } from "./chart-api.ts";
import { fixtureOf, missingIn, type StoredObject } from "./fixtures.ts";
import { FIRST, LATEST, NUMBERED, RELEASED, ROOT } from "./release.ts";

const FIXTURES = join(import.meta.dirname, "fixtures");
const FORMER = readFileSync(join(FIXTURES, "former-names.yaml"), "utf8");
const OLD_GROUP = FORMER.split("---\n").find((text) => text.includes("kind: HAGroup")) ?? "";

function recoveredAt(commit, site) {
  const { recovered, reports } = fixtureOf(commit);
  const recorded = recovered.filter(({ metadata }) => metadata.namespace === site);
  return { recorded, reports: site === "lab" ? reports : {}, what: `${commit} stored in ${site}` };
}
const { returned, fork } = fixtureOf(LATEST);

/** By the namespace that gets them: the objects of a release, and what its plugin reported about them. */
const RESTORED = {
  released: recoveredAt(RELEASED, "lab"),
  ...Object.fromEntries(
    NUMBERED.flatMap((commit) => ["lab", "west"].map((site) => [`${site}-${commit}`, recoveredAt(commit, site)])),
  ),
  returned: { recorded: returned.objects, reports: {}, what: `${LATEST} stored after a lost host's return` },
  forked: { recorded: fork.renumbered.objects, reports: {}, what: `${LATEST} stored after a fork` },
};

/** What former-names.yaml means. */
const TRANSLATED = {
  "Cluster/repair": { quorumOverride: { expirationTime: "2030-01-01T00:00:00Z" } },
  "Cluster/lab": {
    ha: { watchdogTimeoutSeconds: 30 },
    storages: [{}, { nodeNames: ["n1", "n2"] }],
  },
  "ClusterNode/n1": { availability: "Maintenance" },
  "Guest/web1": { initialNodeName: "n1", volumes: [{ storageName: "all" }, { storageName: "some" }] },
  "HAResource/web1": { groupName: "first-two", maxRestarts: 3, maxRelocations: 4, failback: "Never" },
  "HAGroup/first-two": { enforcement: "Required", failback: "Never" },
  "HARule/near": { nodeAffinity: { guestNames: ["web1"], enforcement: "Required" } },
  "HARule/apart": { guestAffinity: { guestNames: ["web1", "web2"], affinity: "Apart" } },
  "ReplicationJob/web1.n2": { guestName: "web1", targetNodeName: "n2", bandwidth: "50M" },
  "Migration/web1-to-n2": { guestName: "web1", targetNodeName: "n2" },
};

describe("objects of earlier releases", { skip: whyNoControlPlane() ?? false, timeout: 1_200_000 }, () => {
  let api: ControlPlane;
  let chart: StoredObject[];
  const folder = mkdtempSync(join(tmpdir(), "quorate-upgrade-"));
  const kubectl = (line: string, input = "") => api.kubectl(line.split(" "), { input, timeoutMs: 120_000 });
  const refusal = (line: string, input = "") => kubectl(line, input).then(() => "", String);
  const plugin = async (...args: string[]) =>
    (await execa(join(ROOT, "bin/kubectl-quorate"), [...args, "--kubeconfig", api.kubeconfig])).stdout;
  const stored = async (namespace: string): Promise<Record<string, StoredObject>> => {
    const { stdout } = await kubectl(`get quorate -n ${namespace} -o json --show-managed-fields`);
    const { items } = JSON.parse(stdout) as { items: StoredObject[] };
    return Object.fromEntries(items.map((object) => [`${object.kind}/${object.metadata.name}`, object]));
  };
  const specsOf = (objects: Record<string, StoredObject>) =>
    Object.fromEntries(Object.entries(objects).map(([name, { spec }]) => [name, spec]));
  const specs = async (namespace: string) => specsOf(await stored(namespace));

  before(async () => {
    chart = await renderChart("v1beta1", "v1");
    api = await startControlPlane();
    await applyKinds(api, openDefinitions(chart), /./);
    await kindsEstablished(api);
    for (const [namespace, { recorded }] of Object.entries(RESTORED)) await restore(api, namespace, recorded);
    await restore(api, "lab", fixtureOf(FIRST).recovered);
    await kubectl("create namespace all-names");
    await kubectl("apply -n all-names -f -", FORMER);
    await applyKinds(api, chart, /^(CustomResourceDefinition|ValidatingAdmissionPolicy)/);
    const write = "annotate --dry-run=server -n all-names migration web1-to-n2 a=b";
    await until("the chart is in force", async () => /stored with former names/.test(await refusal(write)), 120);
  });
  after(async () => {
    rmSync(folder, { recursive: true });
    await api?.stop();
  });

  it("refuses a former name with the new one where nothing translates it", async () => {
    assert.deepEqual(
      (await renderChart()).filter(({ kind }) => kind.startsWith("Mutating")),
      [],
    );
    const said = await refusal("create --dry-run=server -n default -f -", FORMER);
    for (const now of ["expirationTime", "availability", "storageName", "guestAffinity", "targetNodeName", '"Never"'])
      assert.ok(said.includes(now), `${now} is not in: ${said}`);
    assert.match(said, /resources is a former name; write guestNames, or run: kubectl quorate upgrade/);
  });

  for (const [namespace, { recorded, reports, what }] of Object.entries(RESTORED))
    it(`opens what ${what}, and its plugin's reports keep their keys`, async () => {
      const objects = await stored(namespace);
      for (const { apiVersion, kind, metadata, spec, status } of recorded) {
        if (apiVersion.startsWith("quorate.dev/"))
          assert.deepEqual(
            missingIn(objects[`${kind}/${metadata.name}`], { spec, status }),
            [],
            `${kind} ${metadata.name}`,
          );
      }
      for (const write of ["replace", "replace --subresource=status"])
        await kubectl(`${write} --dry-run=server -f -`, listOf(Object.values(objects)).input);
      assert.deepEqual(Object.values(objects).flatMap(editsOf), []);
      for (const [command, report] of Object.entries(reports)) {
        const printed = JSON.parse(await plugin(...command.split(" "), "-n", namespace, "-o", "json"));
        assert.deepEqual(missingIn(printed, report, { values: false }), [], command);
      }
    });

  it(`accepts the examples of ${RELEASED} without a warning`, async () => {
    const files = globSync(join(FIXTURES, `${RELEASED}-examples/**/*.yaml`));
    const objects = files
      .flatMap((file) => loadAll(readFileSync(file, "utf8")) as StoredObject[])
      .filter(({ kind }) => kind !== "Namespace")
      .map((object) => ({ ...object, metadata: { ...object.metadata, namespace: "default" } }));
    assert.ok(objects.length > 10);
    const { stderr } = await kubectl("create --dry-run=server -f -", listOf(objects).input);
    assert.equal(stderr, "");
  });

  it("rejects writes to an unconverted object, so that no guest starts from a partial record", async () => {
    const said = await refusal(
      'patch guest web1 -n lab --subresource=status --type=merge -p {"status":{"nodeName":"n1"}}',
    );
    assert.match(said, /Guest "web1" is stored with former names; run: kubectl quorate upgrade -n lab/);
  });

  it(`converts what ${FIRST} stored, and keeps where the guest runs and where its copies are`, async () => {
    const before = await stored("lab");
    assert.match(await plugin("upgrade", "-n", "lab", "--dry-run"), /Guest lab\/web1 would be converted/);
    assert.deepEqual(await stored("lab"), before);
    await plugin("upgrade", "-A");
    const now = await stored("lab");
    assert.deepEqual(Object.keys(now), Object.keys(before));
    const guest = { nodeName: "n2", lastNodeName: "n2", vmid: before["Guest/web1"]?.spec?.vmid };
    assert.deepEqual(
      missingIn(now["Guest/web1"], { metadata: { uid: before["Guest/web1"]?.metadata.uid }, status: guest }),
      [],
    );
    assert.deepEqual(
      missingIn(now["HAResource/web1"]?.status, { nodeName: "n2", lastFailover: { sourceNodeName: "n1" } }),
      [],
    );
    const copies = before["ReplicationJob/web1-n3"]?.status?.copies as { node: string; snapshot: string }[];
    assert.notEqual(copies.length, 0);
    const wanted = copies.map(({ node, snapshot }) => ({ nodeName: node, snapshotName: snapshot }));
    assert.deepEqual(missingIn(now["ReplicationJob/web1-n3"]?.status?.copies, wanted), []);
    assert.doesNotMatch(JSON.stringify(now), /quorate-upgrade|"f:(node|lastSync|maintenance)"/);
    assert.deepEqual(missingIn(await specs("all-names"), TRANSLATED), []);
    assert.match(await plugin("upgrade", "-A"), /^no stored object/);
    await kubectl("annotate quorate --all -n lab a=b");
  });

  it(`converts the examples of ${FIRST}, which then describe the converted objects`, async () => {
    const examples = join(folder, "first");
    cpSync(join(FIXTURES, `${FIRST}-examples`), examples, { recursive: true });
    await plugin("upgrade", "-f", examples);
    const names = Object.keys(await stored("lab"));
    assert.doesNotMatch((await kubectl(`apply -f ${examples}`)).stderr, /deprecated/);
    await kubectl(`diff -f ${examples}`);
    assert.deepEqual(Object.keys(await stored("lab")), names);
  });

  it("serves the former short names", async () => {
    assert.match(
      (await kubectl("get hag,har,harule,rj,mig -n all-names -o name")).stdout,
      /^(.*\.quorate\.dev.*\n){6}$/,
    );
  });

  it("renders the translation in the newest version that the API server has", async () => {
    const versions = (objects: StoredObject[]) =>
      new Set(objects.filter(({ kind }) => kind.startsWith("Mutating")).map(({ apiVersion }) => apiVersion));
    assert.deepEqual(versions(chart), new Set(["admissionregistration.k8s.io/v1"]));
    assert.deepEqual(versions(await renderChart("v1beta1")), new Set(["admissionregistration.k8s.io/v1beta1"]));
  });

  async function untilTranslated() {
    const { stdout: served } = await kubectl("get --raw /apis/admissionregistration.k8s.io/v1");
    const policies = served.includes("MutatingAdmissionPolicy") ? chart : await renderChart("v1beta1");
    await applyKinds(api, policies, /^MutatingAdmissionPolicy/);
    await until("the policies are in force", () => kubectl("create --dry-run=server -n default -f -", FORMER), 120);
  }

  for (const [namespace, apply] of [
    ["client-side", "apply"],
    ["server-side", "apply --server-side"],
  ] as const) {
    if (!LONG && namespace === "server-side") continue;
    it(`translates former names: kubectl ${apply}, again, diff, and removal`, async () => {
      await untilTranslated();
      await kubectl(`create namespace ${namespace}`);
      const where = `-n ${namespace} -f -`;

      const { stderr } = await kubectl(`${apply} ${where}`, FORMER);
      const paths = Object.values(FORMER_NAMES).flatMap((formers) => formers.map(({ path }) => path));
      // Server-side apply leaves no trace of a value's type.
      const warned = paths.filter(
        (path) => path.startsWith("spec.") && (apply === "apply" || path !== "spec.failback"),
      );
      assert.deepEqual(
        warned.filter((path) => !stderr.includes(`: ${path} `)),
        [],
      );
      const first = await stored(namespace);
      assert.deepEqual(missingIn(specsOf(first), TRANSLATED), []);
      assert.deepEqual(Object.values(first).flatMap(editsOf), []);

      await kubectl(`${apply} ${where}`, FORMER);
      const generations = (objects: typeof first) => Object.values(objects).map(({ metadata }) => metadata.generation);
      assert.deepEqual(generations(await stored(namespace)), generations(first));
      await kubectl(`${apply.replace("apply", "diff")} ${where}`, FORMER);

      const fewer = FORMER.replaceAll(/^ +(maintenance|group|rateMBps|restricted|nodes(?=: \[n1)):.*\n/gm, "");
      await kubectl(`${apply} ${where}`, fewer.replace("maxRestart: 3", "maxRestart: 5"));
      const left = await specs(namespace);
      assert.doesNotMatch(JSON.stringify(left), /Maintenance|groupName|bandwidth|nodeNames/);
      assert.deepEqual(
        [left["HAGroup/first-two"]?.enforcement, left["HAResource/web1"]?.maxRestarts],
        ["Preferred", 5],
      );

      await kubectl(`${apply} ${where}`, FORMER);
      const converted = upgradeText(FORMER, "former-names.yaml");
      assert.doesNotMatch((await kubectl(`${apply} ${where}`, converted.text)).stderr, /deprecated/);
      assert.deepEqual(await specs(namespace), specsOf(first));
    });
  }

  it(`accepts the examples of ${FIRST} as they are`, async () => {
    await untilTranslated();
    const input = globSync(join(FIXTURES, `${FIRST}-examples/*.yaml`))
      .filter((file) => !file.endsWith("namespace.yaml"))
      .map((file) => readFileSync(file, "utf8").replaceAll("namespace: lab", "namespace: default"))
      .join("---\n");
    const { stdout } = await kubectl("create --dry-run=server -f -", input);
    assert.match(stdout, /replicationjob.quorate.dev\/web1-n2 created/);
  });

  it("still refuses wrong values under a former name, and a job with another name", async () => {
    const create = "create --dry-run=server -n default -f -";
    assert.match(
      await refusal(create, OLD_GROUP.replace("failback: false", "failback: 3")),
      /failback: Unsupported value/,
    );
    const said = await refusal(create, FORMER.replace("web1.n2", "web1-often").replace("Seconds: 30", "Seconds: 1"));
    assert.match(said, /is named "web1.n2"/);
    assert.match(said, /watchdogTimeoutSeconds: Invalid value: 1/);
  });
});
