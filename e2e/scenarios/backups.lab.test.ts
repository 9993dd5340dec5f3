/**
 * Backs a machine up to S3 and to a folder, destroys the lab, and restores it in a new one. The steps go on after a
 * failure.
 */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, it } from "node:test";
import { execa } from "execa";
import { S3_KEYS, seaweedFs } from "../../agent/protection/backups/testing/index.ts";
import { type Backup, type BackupStore, findCondition, hasEnded } from "../../crds/index.ts";
import { follow } from "../docs/testing/page.ts";
import { ensureHostPackages, type Lab, waitFor, whyNoLab } from "../lab/index.ts";
import { Installed } from "../lab/installed/index.ts";
import { resticBinary } from "../tools/index.ts";
import { LabVolume, STORAGES } from "./lab-volume.ts";
import { sceneOf } from "./scene.ts";
import { Timeline, untilRecovered } from "./timeline.ts";
import { controllerMetrics, explainFailures, installWeb1, JOB, stop, typeInto } from "./web1.ts";

const skip = whyNoLab() ?? false;
const CHECKOUT = join(import.meta.dirname, "../..");
const KINDS = "backupstores,backups,restores,failovertests";
const PASSWORD = "correct horse";
const FOLDER = "/var/backups/lab";
const outside = mkdtempSync(join(tmpdir(), "quorate-backups-"));
after(() => rmSync(outside, { recursive: true, force: true }));

const digestOf = (path: string) => createHash("sha256").update(readFileSync(path)).digest("hex");
const until = <T>(what: string, holds: () => Promise<T>) => waitFor(holds, 100_000, what, { intervalMs: 1_000 });
const plugin = async (at: Installed, ...words: string[]) => (await at.startPlugin(words, { timeout: 120_000 })).stdout;
const backups = async (at: Installed) =>
  (JSON.parse(await at.kubectl(["get", "backups", "-o", "json"])) as { items: Backup[] }).items;
let digest = "";
let uuid: string | undefined;

/** SeaweedFS runs in the lab's network, and ends with the lab. Its data stay. */
async function addStores(installed: Installed, folderNode: string): Promise<void> {
  const { lab } = installed;
  const { hostname } = new URL(lab.serve(import.meta.filename));
  mkdirSync(join(outside, "s3"), { recursive: true });
  const [command = "", ...args] = await seaweedFs(join(outside, "s3"), hostname);
  lab.run(command, args, { timeoutMs: 1_500_000 }).catch(() => {});
  await until("SeaweedFS", () => lab.request(`http://${hostname}:8333/status`).then(() => true));
  const literals = Object.entries({ ...S3_KEYS, RESTIC_PASSWORD: PASSWORD }).map(
    (pair) => `--from-literal=${pair.join("=")}`,
  );
  await installed.kubectl(["create", "secret", "generic", "vault", ...literals]);
  await lab.host(folderNode).run("mkdir", ["-p", FOLDER]);
  const verification = { schedule: "*/1", dataPercent: 100 };
  await installed.apply(
    {
      kind: "BackupStore",
      metadata: { name: "s3" },
      spec: { secretName: "vault", s3: { url: `http://${hostname}:8333/backups/lab` } },
    },
    {
      kind: "BackupStore",
      metadata: { name: "folder" },
      spec: { secretName: "vault", folder: { path: FOLDER }, nodeNames: [folderNode], verification },
    },
  );
}

/** It scrapes the controllers, and ends with the lab. @returns the states of its alerts, by name */
async function startPrometheus(lab: Lab) {
  await ensureHostPackages(undefined, ["prometheus"]);
  const config = {
    global: { scrape_interval: "2s", evaluation_interval: "2s" },
    rule_files: [join(CHECKOUT, "charts/quorate/files/alerts.yaml")],
    scrape_configs: [
      { job_name: "controllers", static_configs: [{ targets: lab.hosts.map((host) => `${host.address()}:8080`) }] },
    ],
  };
  writeFileSync(join(outside, "prometheus.yml"), JSON.stringify(config));
  const files = [`--config.file=${outside}/prometheus.yml`, `--storage.tsdb.path=${outside}/prometheus`];
  lab.run("prometheus", [...files, "--web.listen-address=127.0.0.1:9090"], { timeoutMs: 900_000 }).catch(() => {});
  return async (): Promise<Record<string, string>> => {
    const { data } = JSON.parse(await until("Prometheus", () => lab.request("http://127.0.0.1:9090/api/v1/alerts")));
    const all: { labels: { alertname: string }; state: string }[] = data.alerts;
    return Object.fromEntries(all.map(({ labels, state }) => [labels.alertname, state]));
  };
}

describe("a machine is backed up", { skip }, () => {
  const scene = sceneOf("backups", async (lab) => {
    const installed = await installWeb1(lab);
    await addStores(installed, "n1");
    return installed;
  });
  explainFailures(() => scene().installed, KINDS);
  const inWeb1 = (line: string) => typeInto(scene(), "web1", line);
  const store = (name: string) => scene().installed.get<BackupStore>("backupstore", name);

  it("while it runs, also if its agent is killed meanwhile", async () => {
    const { installed } = scene();
    await inWeb1("echo first >/data/note; head -c 3000000 /dev/urandom >/data/bulk; sync");
    const spec = { guestName: "web1", storeName: "s3", bandwidth: "600k" };
    await installed.apply({ kind: "Backup", metadata: { name: "first" }, spec });
    const phase = async () => (await installed.get<Backup>("backup", "first")).status?.phase;
    await until("the upload", async () => (await phase()) === "Running");
    const agent = [
      "-n",
      "quorate-system",
      "-l",
      "app.kubernetes.io/component=agent",
      "--field-selector=spec.nodeName=n1",
    ];
    await installed.lab.kubectl(["delete", "pod", ...agent, "--grace-period=0", "--force"]);
    await until("its end", async () => (await phase()) !== "Running");
    assert.equal(await phase(), "Completed");
  });

  it("and restored in place", async (t) => {
    const { installed } = scene();
    await inWeb1("echo second >/data/note; sync");
    await assert.rejects(plugin(installed, "backup", "restore", "first", "--in-place"), /not stopped/);
    await assert.rejects(plugin(installed, "backup", "restore", "first"), /exists/);
    await stop(installed, "web1");
    t.diagnostic(await plugin(installed, "backup", "restore", "first", "--in-place"));
    await installed.untilRecoveryPoints("n1", 2);
  });

  it("while it is stopped, and restic alone gives its disk back, as the manual says", async (t) => {
    const { lab, installed } = scene();
    await stop(installed, "web1");
    digest = (await lab.host("n1").output("sha256sum", [new LabVolume("tank", 100).disk])).slice(0, 64);
    uuid = (await installed.guest()).status?.hardware?.uuid;
    for (const store of ["s3", "folder"])
      t.diagnostic(await plugin(installed, "backup", "create", "web1", "--store", store));
    cpSync(await lab.host("n1").livePath(FOLDER), join(outside, "folder"), { recursive: true });
    await ensureHostPackages(undefined, ["jq"]);
    const page = readFileSync(join(CHECKOUT, "docs/reference/backup-format.md"), "utf8");
    const env = {
      RESTIC_REPOSITORY: join(outside, "folder"),
      RESTIC_PASSWORD: PASSWORD,
      RESTIC_CACHE_DIR: join(outside, "cache"),
    };
    const PATH = `${join(await resticBinary(), "..")}:${process.env.PATH}`;
    await execa("sh", ["-ec", /```shell\n(.*?)```/s.exec(page)?.[1] ?? "false"], {
      cwd: outside,
      env: { ...env, PATH },
    });
    assert.equal(digestOf(join(outside, "root.raw")), digest);
  });

  it("and has snapshots and a drill, as the manual says", async () => {
    const { lab, installed } = scene();
    const reader = { kubeconfig: lab.kubeconfig, path: lab.path, folder: outside };
    for (const page of ["how-to/snapshots.md", "how-to/drills.md"]) assert.deepEqual(await follow(page, reader), []);
    await installed.kubectl(["delete", "snapshotpolicy/hourly", "failovertest/web1-drill", "guest/web2"]);
    await stop(installed, "web1");
  });

  it("by a policy, from its copy, with only the changes; a drill, retention and verification run", async (t) => {
    const { installed } = scene();
    await installed.patch("replicationjob", JOB, { schedule: null, intervalSeconds: 5 });
    const spec = { guestSelector: {}, storeName: "s3", schedule: "*/1", retention: { last: 1 } };
    const drill = { guestName: "web1", backupStoreName: "s3", readiness: { type: "Console", text: "READY" } };
    await installed.apply(
      { kind: "BackupPolicy", metadata: { name: "often" }, spec },
      { kind: "FailoverTest", metadata: { name: "drill" }, spec: { ...drill, schedule: "yearly", timeoutSeconds: 90 } },
    );
    const made = async () =>
      (await backups(installed)).filter((each) => each.spec.policyName && each.status?.phase === "Completed");
    const [first, drilled] = await Promise.all([
      until("a scheduled backup", async () => (await made())[0]),
      plugin(installed, "drill", "drill"),
    ]);
    t.diagnostic(`${drilled}; ${JSON.stringify(first?.status)}`);
    assert.equal(first?.status?.nodeName, "n2");
    assert.ok((first.status.readBytes ?? Infinity) < (first.status.diskBytes ?? 0) / 4);
    await until("retention", async () => (await made()).every(({ metadata }) => metadata.uid !== first.metadata.uid));
    assert.match(
      await controllerMetrics(scene()),
      /quorate_backup_last_success_timestamp_seconds\{[^}]*guest="web1"\} \d{10}/,
    );
    assert.equal(findCondition(await store("folder"), "Verified")?.status, "True");
  });

  it("during a relocation, and with only the changes after it and after a failover", async (t) => {
    const { lab, installed } = scene();
    await installed.kubectl(["delete", "backuppolicy", "often", "--ignore-not-found"]);
    await plugin(installed, "start", "web1");
    await inWeb1("true");
    const begin = (name: string, more = {}) =>
      installed.apply({ kind: "Backup", metadata: { name }, spec: { guestName: "web1", storeName: "s3", ...more } });
    const endsOn = async (name: string, node: string) => {
      const ended = async () => (await backups(installed)).find((one) => one.metadata.name === name && hasEnded(one));
      const { status = {} } = (await until(`Backup ${name}`, ended)) ?? {};
      t.diagnostic(JSON.stringify(status));
      assert.deepEqual([status.phase, status.nodeName], ["Completed", node]);
      assert.ok((status.readBytes ?? Infinity) < (status.diskBytes ?? 0) / 4);
    };
    await begin("base");
    await until("the base", async () => hasEnded(await installed.get<Backup>("backup", "base")));
    await inWeb1("head -c 3000000 /dev/urandom >/data/bulk; sync");
    await begin("slow", { bandwidth: "100k" });
    await until("its progress", async () => (await installed.get<Backup>("backup", "slow")).status?.progress);
    await installed.apply({
      kind: "Migration",
      metadata: { name: "away" },
      spec: { guestName: "web1", targetNodeName: "n2", mode: "Relocate" },
    });
    // During the first transfer, the old node would still take the backup.
    await until("the cutover", async () => {
      const { nodeName, state } = (await installed.guest("web1")).status ?? {};
      return nodeName === "n2" || state !== "Running";
    });
    await begin("moved");
    await endsOn("moved", "n2");
    await endsOn("slow", "n1");
    t.diagnostic(await installed.kubectl(["get", "migration", "away", "-o", "jsonpath={.status}"]));
    await inWeb1("echo failed over >/data/note; sync");
    await installed.replicate(JOB);
    await lab.host("n2").powerOff();
    await untilRecovered(installed, lab.host("n2"), new Timeline("backups"), 180_000);
    await begin("failed-over");
    await endsOn("failed-over", "n1");
  });

  it("until a backup is discarded, and a store says that its password is wrong", async () => {
    const { installed } = scene();
    await installed.kubectl(["create", "secret", "generic", "other", "--from-literal=RESTIC_PASSWORD=other"]);
    await installed.patch("backupstore", "folder", { secretName: "other" });
    await plugin(installed, "backup", "discard", "first");
    await until("the reason", async () => findCondition(await store("folder"), "Ready")?.reason === "WrongPassword");
    await until("the removal", async () =>
      (await backups(installed)).every(({ metadata }) => metadata.name !== "first"),
    );
    // A lab that ends during the prune would leave restic's exclusive lock to the next one.
    await until("the prune", async () => (await store("s3")).status?.lastPruneTime);
  });
});

describe("in a new, empty cluster", { skip }, () => {
  const scene = sceneOf("restores", async (lab) => {
    const installed = await Installed.install(lab);
    await installed.applyCluster({ storages: [...STORAGES, { name: "plain", type: "Directory", path: "/srv/plain" }] });
    await lab.host("n3").run("mkdir", ["-p", "/srv/plain", "/var/backups"]);
    cpSync(join(outside, "folder"), `${await lab.host("n3").livePath("/var/backups")}/lab`, { recursive: true });
    await installed.untilQuorate(180_000);
    await addStores(installed, "n3");
    return installed;
  });
  explainFailures(() => scene().installed, `${KINDS},guests`);
  const newestIn = async (store: string) => {
    const listed = JSON.parse(await plugin(scene().installed, "backup", "list", "-o", "json")) as { backups: Backup[] };
    const byCommand = listed.backups.filter(({ metadata }) => /^web1-\d/.test(metadata.name));
    return byCommand.findLast(({ spec }) => spec.storeName === store)?.metadata.name ?? "";
  };

  it("it comes back from the folder under another name, bit for bit", async (t) => {
    const { lab, installed } = scene();
    t.diagnostic(
      await plugin(installed, "backup", "restore", await newestIn("folder"), "--as", "twin", "--storage", "plain"),
    );
    assert.match(
      await lab.host("n3").output("sh", ["-c", "find /srv/plain -name disk.raw | xargs sha256sum"]),
      new RegExp(digest),
    );
  });

  it("it comes back from S3 on another node and storage, bit for bit, and boots", async (t) => {
    const { lab, installed } = scene();
    const name = await until("the backups in S3", async () => (await newestIn("s3")) || false);
    t.diagnostic(await plugin(installed, "backup", "restore", name, "--node", "n2", "--storage", "trees"));
    const { disk } = new LabVolume("trees", (await installed.guest()).status?.vmid ?? 0);
    assert.equal(digestOf(await lab.host("n2").livePath(disk)), digest);
    await plugin(installed, "start", "web1");
    assert.match(await typeInto(scene(), "web1", "cat /data/note"), /first/);
    assert.equal((await installed.guest()).status?.hardware?.uuid, uuid ?? "that of the first lab");
    t.diagnostic(await plugin(installed, "backup", "list"));
  });

  it("a drill fails on a backup that cannot boot, and Prometheus raises the chart's alert", async () => {
    const { lab, installed } = scene();
    const alerts = await startPrometheus(lab);
    await stop(installed, "web1");
    const { disk } = new LabVolume("trees", (await installed.guest()).status?.vmid ?? 0);
    await lab.host("n2").output("dd", ["if=/dev/zero", `of=${disk}`, "bs=1M", "count=1", "conv=notrunc,nocreat,fsync"]);
    await plugin(installed, "backup", "create", "web1", "--store", "s3");
    const spec = { guestName: "web1", backupStoreName: "s3", readiness: { type: "Console", text: "READY" } };
    await installed.apply({ kind: "FailoverTest", metadata: { name: "drill" }, spec: { ...spec, schedule: "yearly" } });
    assert.equal((await alerts()).QuorateFailoverTestFails, undefined);
    await assert.rejects(plugin(installed, "drill", "drill"), /ended before it was ready/);
    await until("the alert", async () => (await alerts()).QuorateFailoverTestFails === "firing");
    assert.equal((await alerts()).QuorateGuestsWithoutBackup, "pending");
  });
});
