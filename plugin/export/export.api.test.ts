/** `kubectl quorate export` against a real API server, with the chart's roles and admission policies. */
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { execa } from "execa";
import { loadAll } from "js-yaml";
import { agentClient, startApiWithAccess } from "../../charts/quorate/testing.ts";
import { API_VERSION, exportObjects, exportText } from "../../crds/index.ts";
import { whyNoControlPlane } from "../../lib/kube/testing/control-plane/index.ts";

const ROOT = join(import.meta.dirname, "../..");
const object = (kind, name, spec, metadata = {}) => ({
  apiVersion: API_VERSION,
  kind,
  metadata: { name, ...metadata },
  spec,
});
const annotations = { "quorate.dev/notes": "no", "quorate.dev/request": "Restart/1", "example.com/at": "02:00" };
const volumes = [{ name: "root", storageName: "tank", size: "1Gi" }];
const machine = { driver: "QEMU", cloudInit: { userData: { configMapName: "seed", key: "user-data" } } };
const readiness = { type: "Console", text: "READY" };
const OBJECTS = [
  { apiVersion: "v1", kind: "Secret", metadata: { name: "vault" }, stringData: { RESTIC_PASSWORD: "correct horse" } },
  object("BackupStore", "vault", { secretName: "vault", folder: { path: "/srv/backups" } }),
  object("BackupPolicy", "nightly", { guestSelector: {}, storeName: "vault", schedule: "02:00" }),
  object("Guest", "clone", { machine, volumes, source: { snapshotName: "before" } }, { annotations }),
  object("Mirror", "all", { peerName: "west", guestNames: ["web1"], runNow: "once", setAside: true }),
  object("FailoverTest", "monthly", { guestName: "web1", readiness, schedule: "monthly", runNow: "once" }),
  object("FailoverTest", "once", { guestName: "web1", readiness }),
  object("GuestSnapshot", "before", { guestName: "web1" }),
  object("Backup", "first", { guestName: "web1", storeName: "vault" }),
  object("Restore", "back", { backupName: "first", inPlace: true }),
  object("Promotion", "over", { guestNames: ["web1"] }),
  object("Migration", "away", { guestName: "web1", targetNodeName: "n2" }),
  object("ClusterNode", "gone", { detach: { confirm: "gone" } }),
];

describe("an export", { skip: whyNoControlPlane() ?? false }, () => {
  const folder = mkdtempSync(join(tmpdir(), "quorate-export-"));
  const file = join(folder, "lab.yaml");
  let plane;
  let exported;
  const plugin = (...words) =>
    execa(join(ROOT, "bin/kubectl-quorate"), ["export", ...words], { env: { KUBECONFIG: plane.kubeconfig } });
  const named = (kind, name) => exported.find((one) => one.kind === kind && one.metadata.name === name);

  before(async () => {
    plane = await startApiWithAccess();
    await plane.kubectl(["apply", "-f", join(ROOT, "examples")]);
    const input = JSON.stringify({ apiVersion: "v1", kind: "List", items: OBJECTS });
    await plane.kubectl(["apply", "-n", "lab", "-f", "-"], { input });
    const hasDisks = JSON.stringify({ status: { volumes: [{ name: "root" }] } });
    await plane.kubectl(["patch", "guest/clone", "-n", "lab", "--subresource=status", "--type=merge", "-p", hasDisks]);
    const { stderr } = await plugin("-n", "lab", "--with-secrets", "--file", file);
    assert.match(stderr, /not found: ConfigMap\/seed$/);
    exported = loadAll(readFileSync(file, "utf8"));
  });
  after(async () => {
    await plane?.stop();
    rmSync(folder, { recursive: true });
  });

  it("has the lasting objects, from the Secrets to the Cluster, and none that would repeat an action", () => {
    const kinds = [...new Set(exported.map(({ kind }) => kind))];
    assert.deepEqual([kinds[0], kinds.at(-1)], ["Secret", "Cluster"]);
    const absent = OBJECTS.filter(({ kind, metadata }) => named(kind, metadata.name) === undefined);
    assert.deepEqual(
      absent.map(({ metadata }) => metadata.name),
      ["once", "before", "first", "back", "over", "away", "gone"],
    );
    assert.doesNotMatch(
      readFileSync(file, "utf8"),
      /runNow|setAside|Restart\/1|snapshotName|status:|resourceVersion|last-applied/,
    );
    assert.equal(named("Guest", "clone").metadata.annotations["quorate.dev/provisioned"], "true");
    assert.equal(statSync(file).mode & 0o777, 0o600);
  });

  it("can be applied, and is then exported as the same cluster", async () => {
    await plane.kubectl(["create", "namespace", "again"]);
    const input = readFileSync(file, "utf8").replaceAll("namespace: lab", "namespace: again");
    await plane.kubectl(["apply", "-f", "-"], { input });
    const { stdout } = await plugin("-n", "again", "--with-secrets");
    const withoutUid = (text) =>
      text
        .replace(/.*exported-uid.*\n/g, "")
        .trim()
        .split("\n")
        .sort();
    assert.deepEqual(withoutUid(stdout), withoutUid(input));
  });

  it("can be made by an agent, and then only names the Secrets", async () => {
    const client = await agentClient(plane, "lab", "n1");
    const text = exportText(await exportObjects(async (type) => (await client.list(type, { namespace: "lab" })).items));
    assert.match(text, /^# Needs ConfigMap\/seed\n# Needs Secret\/vault\n/m);
    assert.deepEqual(loadAll(text), exported.slice(1));
  });

  it("of a namespace without a Cluster fails, and leaves the last file", async () => {
    await assert.rejects(plugin("-n", "default", "--file", file), /has no Cluster/);
    assert.deepEqual(loadAll(readFileSync(file, "utf8")), exported);
  });
});
