import assert from "node:assert/strict";
import { createHash, randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdtempDisposableSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, afterEach, before, describe, it } from "node:test";
import { load, loadAll } from "js-yaml";
import { pino } from "pino";
import { WebSocket } from "ws";
import { ConsoleSessions } from "../../../agent/operations/console/sessions.ts";
import { agentClient, RELEASE_NAMESPACE, startApiWithAccess } from "../../../charts/quorate/testing.ts";
import { startRelay } from "../../../controllers/relay/server.ts";
import {
  BACKUP_POLICIES,
  GUEST_IMAGES,
  GUESTS,
  HA_GROUPS,
  HA_RESOURCES,
  REPLICATION_JOBS,
  REPLICATION_POLICIES,
  SNAPSHOT_POLICIES,
} from "../../../crds/index.ts";
import { whyNotAvailable } from "../../../e2e/tools/index.ts";
import { systemClock as clock } from "../../../lib/clock.ts";
import { QuorateError } from "../../../lib/errors.ts";
import { KubeClient, SECRETS } from "../../../lib/kube/index.ts";
import { whyNoControlPlane } from "../../../lib/kube/testing/control-plane/index.ts";
import { startPlugin } from "../../console/testing/index.ts";
import { OWN_ADDRESS, publishRelays } from "../../console/testing/relays.ts";
import { connectTo } from "../../shared/connection.ts";
import { agoOf, labDrafts } from "../../testing/lab.ts";
import { serveUi } from "../server.ts";
import { launchBrowser, newPage, whyNoBrowser } from "../testing/browser.ts";
import { formsOf } from "../testing/forms.ts";
import { putAll, setStatus } from "../testing/objects.ts";

const noAddress = OWN_ADDRESS === undefined && "this machine has no address but loopback";
const skip = whyNoControlPlane() ?? whyNotAvailable(["helm"]) ?? whyNoBrowser() ?? noAddress;
const namespace = "lab";
const NODES = ["n1", "n2", "n3"];
const PATIENCE_MS = 120_000;
const ZEROS = "0".repeat(64);
const MARKUP = `<img src=x><b id="markup">`;

/** Real roles, policies, relay and agents' sessions. Ada has the role quorate-admin and nothing else. */
describe("the forms of the page in Chromium", { skip }, () => {
  const undo = new AsyncDisposableStack();
  const [received, fullNodes] = [[], new Set()];
  let controlPlane, admin, page, faults, url, form;

  const open = (path, base = url) => page.goto(`${base}#/${path}`);
  const sees = (text, selector = "main") =>
    page.locator(`${selector}:visible`).filter({ hasText: text }).first().waitFor();
  const get = (type, name) => admin.get(type, { namespace, name });
  const specOf = async (type, name) => (await get(type, name)).spec;
  const patch = (type, name, change) => admin.mergePatch(type, { namespace, name }, change, { fieldManager: "test" });
  const put = (kind, name, spec, status?) => putAll(admin, namespace, [{ kind, metadata: { name }, spec, status }]);
  const status = (kind, name, status) => setStatus(admin, namespace, { kind, metadata: { name }, status });
  const uiOf = async (kubeconfig) =>
    undo.use(await serveUi(connectTo({ kubeconfig, namespace, requestTimeout: PATIENCE_MS }), { port: 0, flags: {} }))
      .url;
  const shownYaml = () => page.locator("dialog pre").innerText();
  const edit = async (guest, topic) => {
    await open(`guests/${guest}/settings`);
    await sees(guest, "h1");
    await form.open(`Edit: ${topic}`);
  };
  const save = async (entries?) => {
    const review = await form.review(entries);
    await form.apply();
    return review;
  };
  /** A form's socket, without the page. */
  const socketOf = async (path) => {
    const socket = new WebSocket(`${url}form/${path}`, { origin: new URL(url).origin });
    const next = async () => JSON.parse(String((await once(socket, "message"))[0]));
    const ask = (message) => {
      socket.send(JSON.stringify(message));
      return next();
    };
    return { socket, first: await next(), ask };
  };

  async function startAgents() {
    const stop = new AbortController();
    const relay = await startRelay(0, OWN_ADDRESS);
    await publishRelays(controlPlane, [relay.port]);
    const agents = NODES.map(async (node) => {
      const receiveImage = async (name, data) => {
        const hash = createHash("sha256");
        for await (const chunk of data) {
          if (fullNodes.has(node)) throw new QuorateError("NoSpace", "the disk is full");
          hash.update(chunk);
        }
        received.push(`${node} ${name} sha256:${hash.digest("hex")}`);
      };
      const client = await agentClient(controlPlane, namespace, node);
      const parts = { relayNamespace: () => RELEASE_NAMESPACE, guest() {}, console() {}, receiveImage };
      await new ConsoleSessions({ node, namespace, clock, log: pino({ level: "silent" }), client, ...parts }).run(
        stop.signal,
      );
    });
    undo.defer(async () => {
      stop.abort();
      await Promise.all([...agents, relay.close()]);
    });
  }

  before(async () => {
    controlPlane = await startApiWithAccess();
    undo.defer(() => controlPlane.stop());
    admin = KubeClient.fromKubeconfig(controlPlane.kubeconfig, { timeoutMs: PATIENCE_MS });
    await controlPlane.kubectl(["create", "namespace", namespace]);
    await controlPlane.kubectl([
      "create",
      "rolebinding",
      "ada",
      "-n",
      namespace,
      "--clusterrole=quorate-admin",
      "--user=ada",
    ]);
    await putAll(admin, namespace, labDrafts(agoOf(Date.now())));
    const reports = {
      machines: { architecture: "x86_64", bridges: ["br0", "br1"] },
      containers: { lxcVersion: "6.0.4" },
    };
    for (const node of NODES) await status("ClusterNode", node, reports);
    await startAgents();
    url = await uiOf(await controlPlane.kubeconfigFor({ name: "ada" }));
    ({ page, faults } = await newPage(undo.use(await launchBrowser())));
    form = formsOf(page);
  });
  afterEach(() => assert.deepEqual(faults.splice(0), []));
  after(() => undo.disposeAsync());

  it("adds images from URLs", async () => {
    await open("guests");
    await form.open("New machine");
    await sees("has no disk image or ISO", "dialog [role=alert]");
    await open("images");
    await form.open("Add from URL");
    const debian = { URL: "https://images.example/Debian_13.qcow2?v=1", Checksum: "abc" };
    await assert.rejects(form.review(debian), /^Error: GuestImage "debian-13" is invalid: "Checksum": .*not a digest/);
    await save({ Checksum: ZEROS });
    await form.open("Add from URL");
    await save({ URL: "https://images.example/root.tar.xz", Checksum: "https://images.example/SUMS", Name: "alpine" });
    assert.deepEqual(await specOf(GUEST_IMAGES, "debian-13"), { url: debian.URL, digest: `sha256:${ZEROS}` });
    await sees(/alpineNot downloadedContainer.*debian-13Not downloadedDisk/);
  });

  it("uploads an ISO to each host, and after a failure only to the host that lacks it", async () => {
    using folder = mkdtempDisposableSync(join(tmpdir(), "quorate-forms-"));
    const [file, content] = [join(folder.path, "Installer.iso"), randomBytes(6_000_001)];
    const digest = `sha256:${createHash("sha256").update(content).digest("hex")}`;
    await open("images");
    await form.open("Upload");
    writeFileSync(`${file}.empty`, "");
    await assert.rejects(form.review({ File: `${file}.empty` }), /is empty/);
    writeFileSync(file, content);
    await assert.rejects(
      form.review({ File: file, Name: "alpine" }),
      /exists and is downloaded from a URL; give another "Name"/,
    );
    assert.match(await form.review({ Name: "" }), new RegExp(`Create GuestImage installer.*${digest}`, "s"));
    assert.equal(await get(GUEST_IMAGES, "installer"), undefined);
    fullNodes.add("n2");
    await assert.rejects(form.apply(), /"installer" is missing on n2/);
    await sees(/n1: stored.*n2: failed: the disk is full.*n3: stored/, ".log");
    const ready = (name) => ({ name, state: "Ready", format: "iso", sizeBytes: content.length, observedGeneration: 1 });
    await status("GuestImage", "installer", { nodes: [ready("n1"), ready("n3")] });
    fullNodes.clear();
    await form.apply();
    assert.deepEqual(
      received,
      ["n1", "n3", "n2"].map((node) => `${node} installer ${digest}`),
    );
    await sees("installerReadyISO5.7 MiBn1, n3");
    await form.open("Upload");
    await form.review({ File: file, Name: "changed" });
    writeFileSync(file, "another content");
    await assert.rejects(form.apply(), /missing on n1, n2, n3/);
    await sees("the browser cannot read it", ".log");
    assert.equal(received.length, 3);
    await admin.delete(GUEST_IMAGES, { namespace, name: "changed" });
  });

  it("shows the objects that the command prints, and creates exactly these", async () => {
    await open("guests");
    await form.open("New machine");
    const entries = { Name: "vm1", CPUs: "2", "Static address": "192.0.2.1", "After creation": "ha", Copies: "1" };
    await assert.rejects(form.review(entries), /not an address with a prefix length/);
    await assert.rejects(form.review({ "Static address": "", "SSH keys": "ssh-rsa" }), /"SSH keys", line 1/);
    await assert.rejects(
      form.review({ "SSH keys": "", Password: "hunter2" }),
      /"Password" and "User data" need the right/,
    );
    const review = await form.review({ Password: "" });
    assert.match(review, /no login without "SSH keys", "Password" or "User data"/);
    assert.match(review, /vm1 is replicated every minute. If its host fails, a failover loses/);
    const yaml = await shownYaml();
    const flags = "vm1 --image debian-13 --cpu 2 --bridge br0 --ha --copies 1 --dry-run -o yaml";
    using plugin = startPlugin(
      { kubeconfig: controlPlane.kubeconfig, namespace },
      "create",
      "guest",
      ...flags.split(" "),
    );
    assert.deepEqual(loadAll(yaml), loadAll((await plugin.ended).stdout));
    assert.equal(await get(GUESTS, "vm1"), undefined);
    await form.apply();
    await sees("vm1", "h1");
    await controlPlane.kubectl(["diff", "--server-side", "-f", "-"], { input: yaml });
  });

  it("keeps a password out of the review", async () => {
    await open("guests", await uiOf(controlPlane.kubeconfig));
    await form.open("New machine");
    const review = await save({ Name: "vm2", Password: "hunter2" });
    assert.match(review, /Also needs Secret vm2-cloud-init/);
    assert.doesNotMatch(review, /hunter2/);
    assert.equal((await get(SECRETS, "vm2-cloud-init")).data.password, btoa("hunter2"));
  });

  it("creates a machine from an ISO, and a container", async () => {
    await open("guests");
    await form.open("New machine");
    await form.fill({ Name: "win1", "Static address": "hidden, so ignored", "Install from": "iso" });
    await form.press("Add a disk");
    await save({ "Operating system": "Windows", Firmware: "SecureBoot", "TPM 2.0": true, VLAN: "20" });
    await page.waitForURL(/guests\/win1\/screen$/);
    const { machine, volumes, runStrategy } = await specOf(GUESTS, "win1");
    assert.deepEqual(machine, {
      driver: "QEMU",
      agent: "Enabled",
      hotPlug: "Enabled",
      operatingSystem: "Windows",
      firmware: "UEFI",
      secureBoot: "Enabled",
      tpm: "Enabled",
      cdDrives: [{ name: "installer", image: "installer" }],
      networks: [{ name: "lan", bridge: "br0", vlan: 20, model: "E1000e" }],
    });
    assert.deepEqual([volumes[0].bus, runStrategy], ["SATA", "Always"]);
    assert.equal(volumes[1].name, "data0");
    for (const image of ["", "installer"]) {
      await edit("win1", "CD drives");
      await save({ ISO: image });
      assert.deepEqual((await specOf(GUESTS, "win1")).machine.cdDrives, [
        { name: "installer", ...(image && { image }) },
      ]);
    }
    await edit("win1", "Network cards");
    await assert.rejects(form.review({ "Tagged VLANs": "10 5000" }), /not a VLAN/);
    await save({ "Tagged VLANs": "10, 30-39" });
    assert.deepEqual((await specOf(GUESTS, "win1")).machine.networks[0].trunk, ["10", "30-39"]);
    await open("guests");
    await form.open("New container");
    await assert.rejects(form.review({ Name: "win1" }), /Guest "win1" exists/);
    await save({ Name: "ct1", Nesting: true, Bridge: "No network" });
    assert.deepEqual((await specOf(GUESTS, "ct1")).container, { image: "alpine", nesting: true });
  });

  it("creates a guest from a template, and keeps its overrides in step with an edit", async () => {
    const card = { name: "lan", bridge: "br0", gateway: "192.0.2.1" };
    const taken = {
      volumes: [{ name: "root", storageName: "tank", size: "8Gi" }],
      machine: { networks: [card], cloudInit: {} },
    };
    await put("GuestTemplate", "web", taken);
    await open("guests");
    await form.open("From template");
    await assert.rejects(form.review({ Name: "web3", Memory: "4Gi" }), /has a gateway, so it needs "Static address"/);
    await save({ "Static address": "192.0.2.3/24" });
    const overrides = (memory, address) => ({
      resources: { memory },
      machine: { networks: [{ name: "lan", address }] },
    });
    assert.deepEqual((await specOf(GUESTS, "web3")).template, {
      name: "web",
      overrides: overrides("4Gi", "192.0.2.3/24"),
    });
    const completed = {
      resources: { memory: "4Gi" },
      machine: { cloudInit: {}, networks: [{ ...card, address: "192.0.2.3/24" }] },
    };
    await patch(GUESTS, "web3", { spec: { ...taken, ...completed, template: { takenSpec: taken } } });
    await edit("web3", "CPU and memory");
    await save({ Memory: "8Gi" });
    await edit("web3", "Network cards");
    await save({ "Static address": "192.0.2.4/24" });
    assert.deepEqual((await specOf(GUESTS, "web3")).template.overrides, overrides("8Gi", "192.0.2.4/24"));
  });

  it("grows and adds disks, edits cards and drives, and keeps the fields that it does not show", async () => {
    const root = {
      name: "root",
      storageName: "tank",
      size: "8Gi",
      replicate: true,
      ifMissing: "Fail",
      limits: { iops: 500 },
    };
    const lan = { name: "lan", bridge: "br0", macAddress: "52:54:00:12:34:56" };
    await patch(GUESTS, "web1", {
      spec: { volumes: [root], machine: { networks: [lan, { name: "old", bridge: "gone" }] } },
    });
    await edit("web1", "Disks");
    await assert.rejects(form.review(), /nothing has been changed/i);
    await assert.rejects(form.review({ Size: "4Gi" }), /cannot shrink/);
    await form.fill({ Size: "16Gi" });
    await form.press("Add a disk");
    await form.fill({ Bus: "SCSI" }, "disk1");
    assert.match(await save(), /Guest web1, volumes\[root\]\.size: 8Gi → 16Gi/);
    await edit("web1", "Network cards");
    await form.press("Remove old");
    await save({ Bridge: "br1", VLAN: "7" });
    await edit("web1", "CD drives");
    await form.press("Add a drive");
    await save();
    const { volumes, machine } = await specOf(GUESTS, "web1");
    assert.deepEqual(volumes[0], { ...root, size: "16Gi" });
    assert.partialDeepStrictEqual(volumes[1], { name: "disk1", storageName: "tank", size: "10Gi", bus: "SCSI" });
    assert.deepEqual(machine.networks, [{ ...lan, bridge: "br1", vlan: 7 }]);
    assert.deepEqual(machine.cdDrives, [{ name: "cd0", image: "installer" }]);
  });

  it("refuses a new disk with the name of a removed one, whose data it would get", async () => {
    await status("Guest", "web1", { volumes: [{ name: "disk2", storageName: "tank" }] });
    await edit("web1", "Disks");
    await form.press("Add a disk");
    await assert.rejects(form.review(), /has or had a disk "disk2", with its data/);
    await form.fill({ Name: "logs" }, "disk2");
    assert.match(await form.review(), /volumes\[logs\]\.size: \(none\) → 10Gi/);
  });

  it("edits no guest at its standby site, also if the site became that after the review", async () => {
    const { uid: id } = (await get(GUESTS, "ct1")).metadata;
    await put("GuestMirror", "ct1", { peerName: "west", id }, { role: "Primary", phase: "Active" });
    await edit("ct1", "CPU and memory");
    await form.review({ CPUs: "3" });
    await status("GuestMirror", "ct1", { role: "Standby", phase: "Following" });
    await assert.rejects(form.apply(), /standby of ct1.*edit it at "west"/);
    await sees("You cannot change this guest here");
    for (const name of ["resources", "disks", "cdDrives", "cards", "ha", "replication", "backups", "snapshots"]) {
      const { socket, first } = await socketOf(`${name}/ct1`);
      socket.close();
      assert.match(first.text, /standby of ct1/, name);
    }
  });

  it("does not overwrite a change that somebody made meanwhile, but ignores a new status", async () => {
    await edit("web1", "CPU and memory");
    await form.review({ CPUs: "4" });
    await patch(GUESTS, "web1", { spec: { resources: { memory: "3Gi" } } });
    await assert.rejects(form.apply(), /has changed since this form was opened/);
    await edit("web1", "CPU and memory");
    await form.review({ CPUs: "4" });
    await status("Guest", "web1", { addresses: ["192.0.2.9"] });
    await form.apply();
    assert.deepEqual((await specOf(GUESTS, "web1")).resources, { cpu: 4, memory: "3Gi" });
  });

  it("warns of the tool that manages an object, and shows its marks as text", async () => {
    const annotations = { "argocd.argoproj.io/tracking-id": `${MARKUP}:quorate.dev/Guest:lab/db1` };
    await patch(GUESTS, "db1", { metadata: { annotations } });
    await edit("db1", "CPU and memory");
    assert.ok((await form.review({ CPUs: "2" })).startsWith(`Argo CD manages Guest db1 (application ${MARKUP})`));
    assert.deepEqual(load(await shownYaml()).metadata, { name: "db1", namespace, annotations });
    await form.press("Back");
    await assert.rejects(form.review({ Memory: "<b id=markup>" }), /not a whole amount of memory/);
    assert.equal(await page.locator("#markup, dialog img").count(), 0);
  });

  it("puts a guest under HA in a new group, but not while its host is lost", async () => {
    await edit("db1", "High availability");
    await form.fill({ Group: "New group…", "Group name": "fast", "Priority of n2": "2", "Priority of n3": "0" });
    await form.review();
    await status("ClusterNode", "n2", { state: "Unknown" });
    await assert.rejects(form.apply(), /n2 is not online/);
    const lastTransitionTime = "2026-01-01T00:00:00Z";
    const failed = { type: "StoragesAvailable", status: "False", reason: "Failed", message: "", lastTransitionTime };
    await status("ClusterNode", "n2", { state: "Online", conditions: [failed] });
    await assert.rejects(form.apply(), /n2 has a failed storage/);
    await status("ClusterNode", "n2", { state: "Online", conditions: [] });
    await form.apply();
    assert.partialDeepStrictEqual(await specOf(HA_RESOURCES, "db1"), { state: "Started", groupName: "fast" });
    await edit("db1", "HA group");
    await save({ "Priority of n3": "", "Priority of n1": "1" });
    assert.deepEqual((await specOf(HA_GROUPS, "fast")).nodes, [
      { name: "n1", priority: 1 },
      { name: "n2", priority: 2 },
    ]);
    await edit("db1", "High availability");
    await save({ Group: "None: all hosts are equal" });
    assert.equal((await specOf(HA_RESOURCES, "db1")).groupName, undefined);
  });

  it("adds copies and changes their schedules, and never removes one", async () => {
    await edit("web1", "Replication");
    await assert.rejects(form.review({ Copies: "3" }), /"Copies: 3" needs 4 nodes/);
    await assert.rejects(form.review({ Copies: "1", Schedule: "monthly" }), /week/);
    await save({ Schedule: "*/2" });
    assert.equal((await specOf(REPLICATION_JOBS, "web1.n2")).schedule, "*/2");
    assert.equal(await get(REPLICATION_POLICIES, "web1"), undefined);
    const matchExpressions = [{ key: "quorate.dev/guest", operator: "DoesNotExist" }];
    await put("ReplicationPolicy", "others", { guestSelector: { matchExpressions } });
    await edit("web1", "Replication");
    assert.match(await form.review({ Copies: "2" }), /ReplicationPolicy others applies to all guests/);
    await edit("web1", "Snapshot schedule");
    await assert.rejects(form.review(), /may remove it from another policy/);
    await admin.delete(REPLICATION_POLICIES, { namespace, name: "others" });
    await edit("web1", "Replication");
    await save({ Copies: "2" });
    const { guestSelector, targets, intervalSeconds } = await specOf(REPLICATION_POLICIES, "web1");
    assert.equal(intervalSeconds, 60);
    assert.deepEqual([guestSelector.matchLabels, targets], [(await get(GUESTS, "web1")).metadata.labels, { count: 2 }]);
    await edit("web1", "Replication");
    await assert.rejects(form.review({ Copies: "1" }), /must be at least 2/);
    await form.fill({ Copies: "2", "Interval of further copies in seconds": "" });
    await save({ "Schedule of further copies": "hourly" });
    const scheduled = await specOf(REPLICATION_POLICIES, "web1");
    assert.deepEqual([scheduled.schedule, scheduled.intervalSeconds], ["hourly", undefined]);
  });

  it("schedules backups and snapshots, and never shortens their retention", async () => {
    await put("BackupStore", "vault", { secretName: "vault", folder: { path: "/srv/backups" } });
    await put("Backup", "left", { guestName: "web1", storeName: "vault", policyName: "web1" });
    await edit("web1", "Backup schedule");
    await assert.rejects(form.review({ Schedule: "25:00" }), /schedule/i);
    await assert.rejects(form.review({ Schedule: "sat 03:00", "Time zone": "Europe/Berlin" }), /has left backups/);
    assert.match(await save({ Daily: "", Weekly: "", Monthly: "" }), /Next runs \(Europe\/Berlin\): \S+ 03:00, /);
    assert.partialDeepStrictEqual(await specOf(BACKUP_POLICIES, "web1"), { storeName: "vault", schedule: "sat 03:00" });
    await edit("web1", "Backup schedule");
    await assert.rejects(form.review({ Daily: "7" }), /shorter retention deletes backups/);
    await assert.rejects(form.review({ Daily: "0" }), /only zeros would keep no backup/);
    await edit("web1", "Snapshot schedule");
    await save();
    await edit("web1", "Snapshot schedule");
    await assert.rejects(form.review({ Hourly: "12" }), /shorter retention deletes snapshots/);
    await save({ Hourly: "48", Suspended: true });
    const { retention, suspend } = await specOf(SNAPSHOT_POLICIES, "web1");
    assert.deepEqual([retention, suspend], [{ hourly: 48, daily: 7 }, true]);
    await sees(/2 copies.*sat 03:00 \(Europe\/Berlin\) to vault; keeps all.*48 hourly.*suspended/s, ".settings");
  });

  it("refuses a schedule or a time zone with which the same retention keeps less", async () => {
    await patch(BACKUP_POLICIES, "web1", { spec: { schedule: "02:00", retention: { last: 30, yearly: 2 } } });
    await sees("keeps 30 latest, 2 yearly", ".settings");
    await edit("web1", "Backup schedule");
    await assert.rejects(form.review({ Schedule: "hourly" }), /"Latest" covers a shorter time, which deletes older/);
    await assert.rejects(form.review({ Daily: "30", "Time zone": "UTC" }), /Another time zone can delete backups/);
    assert.match(await form.review({ "Time zone": "Europe/Berlin" }), /schedule: 02:00 → hourly/);
  });

  it("does nothing for a message that the page does not send", async () => {
    const before = await get(GUESTS, "web1");
    const unknown = await socketOf("constructor");
    assert.match(unknown.first.text, /no such form/);
    unknown.socket.send(Buffer.from("not asked for"));
    assert.equal((await once(unknown.socket, "close"))[0], 1008);
    const { socket, first, ask } = await socketOf("disks/web1");
    const [root, second] = first.sheet.fields[0].table.rows;
    for (const [values, refusal] of [
      [null, /no values/],
      [{ rows: [root] }, /"disk1" must keep its place/],
      [{ rows: [second, root] }, /"root" must keep its place/],
      [{ rows: Array(65).fill(root) }, /at most 64 rows/],
      [{ rows: [{ ...root, size: "1".repeat(2049) }] }, /at most 2048 characters/],
      [{ rows: [{ ...root, bus: "IDE" }] }, /one of its choices/],
      [{ rows: [{ ...root, replicate: "false" }, second] }, /Nothing has been changed/],
    ]) {
      assert.match((await ask({ type: "review", values })).text, refusal);
      assert.match((await ask({ type: "apply" })).text, /Nothing has been reviewed/);
    }
    socket.send("x".repeat(2 ** 20 + 1));
    assert.equal((await once(socket, "close"))[0], 1009);
    await assert.rejects(once(new WebSocket(`${url}form/machine`, { origin: "http://other.example" }), "open"), /403/);
    assert.deepEqual(await get(GUESTS, "web1"), before);
  });
});
