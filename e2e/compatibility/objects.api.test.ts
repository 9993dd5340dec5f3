/** Manifests and stored objects of earlier releases, on a real API server with today's chart. */
import assert from "node:assert/strict";
import { cpSync, globSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { execa } from "execa";
import { loadAll } from "js-yaml";
import {
  type ControlPlane,
  kindsEstablished,
  startControlPlane,
  whyNoControlPlane,
} from "../../lib/kube/testing/control-plane/index.ts";
import { until } from "../../lib/kube/testing/until.ts";
import { editsOf } from "../../plugin/upgrade/names.ts";
import { upgradeText } from "../../plugin/upgrade/text.ts";
import { applyKinds, listOf, openDefinitions, renderChart, restore } from "./chart-api.ts";
import { fixtureOf, missingIn, type StoredObject } from "./fixtures.ts";
import { FIRST, LATEST, NUMBERED, RELEASED, ROOT } from "./release.ts";
import { listed } from "./surface.ts";

const FIXTURES = join(import.meta.dirname, "fixtures");
const FORMER = readFileSync(join(FIXTURES, "former-names.yaml"), "utf8");

const FIELDS = new Set(listed().map((entry) => entry.split(" ")[1]));
const PARENTS = new Set([...FIELDS].map((path = "") => path.replace(/\.\w+$/, "")));

/** A recorded status without its internal fields, which a later release may drop. */
function promised(value: unknown, path: string): unknown {
  if (Array.isArray(value)) return value.map((item) => promised(item, `${path}[]`));
  if (typeof value !== "object" || value === null || !PARENTS.has(path)) return value;
  const kept = Object.entries(value).filter(([key]) => FIELDS.has(`${path}.${key}`));
  return Object.fromEntries(kept.map(([key, child]) => [key, promised(child, `${path}.${key}`)]));
}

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
const CONVERTED = {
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
    chart = await renderChart();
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

  it("refuses a former name with the new one", async () => {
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
            missingIn(objects[`${kind}/${metadata.name}`], { spec, status: promised(status, `${kind}.status`) }),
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
    assert.deepEqual(missingIn(await specs("all-names"), CONVERTED), []);
    assert.match(await plugin("upgrade", "-A"), /^no stored object/);
    await kubectl("annotate quorate --all -n lab a=b");
  });

  it(`converts the examples of ${FIRST}, which then describe the converted objects`, async () => {
    const examples = join(folder, "first");
    cpSync(join(FIXTURES, `${FIRST}-examples`), examples, { recursive: true });
    await plugin("upgrade", "-f", examples);
    const names = Object.keys(await stored("lab"));
    await kubectl(`apply -f ${examples}`);
    await kubectl(`diff -f ${examples}`);
    assert.deepEqual(Object.keys(await stored("lab")), names);
  });

  it("serves the former short names", async () => {
    assert.match(
      (await kubectl("get hag,har,harule,rj,mig -n all-names -o name")).stdout,
      /^(.*\.quorate\.dev.*\n){6}$/,
    );
  });

  it("accepts each former name once its file is converted", async () => {
    await kubectl("create namespace converted");
    await kubectl("apply -n converted -f -", upgradeText(FORMER, "former-names.yaml").text);
    assert.deepEqual(missingIn(await specs("converted"), CONVERTED), []);
  });

  it("refuses a new job with another name", async () => {
    const { text } = upgradeText(FORMER.replace("web1.n2", "web1-often"), "former-names.yaml");
    assert.match(await refusal("create --dry-run=server -n default -f -", text), /is named "web1.n2"/);
  });
});
