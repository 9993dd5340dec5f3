/**
 * The page, the dashboard and `check`, on real hosts and through a failover. Screenshots go to build/ui. The steps go
 * on after a failure.
 */
import assert from "node:assert/strict";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { after, afterEach, before, describe, it } from "node:test";
import { execa } from "execa";
import { PATHS } from "../../agent/runtime/index.ts";
import { launchBrowser, newPage, startUi } from "../../plugin/ui/testing/browser.ts";
import { formsOf } from "../../plugin/ui/testing/forms.ts";
import { ensureDebianGuest, labUp, waitFor, whyNoLab } from "../lab/index.ts";
import { Installed } from "../lab/installed/index.ts";
import { STORAGES } from "./lab-volume.ts";
import { dashboardQueries, isOfMirrors, startPrometheus } from "./prometheus.ts";

const ROOT = join(import.meta.dirname, "../..");
const OUT = join(ROOT, "build/ui");
const BOOT_MS = 420_000;
const PASSWORD = "correct horse";
/** The host of each small guest, and that of its copy. */
const TINY = { web1: ["n1", "n2"], db1: ["n1", "n2"], web2: ["n2", "n3"] };

describe("the page and the dashboard on a lab", { skip: whyNoLab() ?? false }, () => {
  const undo = new AsyncDisposableStack();
  let lab, installed, query, page, faults, url, debian;

  const open = (path) => page.goto(`${url}#/${path}`);
  const sees = (text, selector = "main", timeout = 90_000) =>
    page.locator(`${selector}:visible`).filter({ hasText: text }).first().waitFor({ timeout });
  const shoot = (name) => page.screenshot({ path: join(OUT, `${name}.png`), fullPage: true });
  const until = (what, holds, ms = 90_000) => waitFor(holds, ms, what, { intervalMs: 1_000 });
  const kubectl = (...args) =>
    execa("kubectl", args, {
      env: { KUBECONFIG: lab.kubeconfig, PATH: [...lab.path, process.env.PATH].join(":") },
      cwd: ROOT,
      reject: false,
      all: true,
    });

  const litPixels = () =>
    page.evaluate(() => {
      const canvas = document.querySelector(".viewport canvas");
      if (!canvas?.width) return 0;
      const { data } = canvas.getContext("2d").getImageData(0, 0, canvas.width, canvas.height);
      return data.filter((value, index) => index % 4 === 0 && value > 100).length;
    });

  const notified = [];
  /**
   * The controllers use their host's network. Its loopback port leads to the receiver's socket in the shared folder.
   */
  const forwardToReceiver = (host) =>
    host.run("systemd-run", [
      "socat",
      "TCP-LISTEN:9099,bind=127.0.0.1,fork,reuseaddr",
      "UNIX-CONNECT:/srv/shared/hook",
    ]);

  async function act(label, choice?) {
    await page.locator("main button", { hasText: label }).first().click();
    if (choice !== undefined) await page.locator("dialog select").selectOption(choice);
    await page.locator("dialog button.primary").click();
    await page.locator("dialog").waitFor({ state: "detached", timeout: 60_000 });
  }

  before(async () => {
    mkdirSync(OUT, { recursive: true });
    debian = await ensureDebianGuest(console.log);
    lab = undo.use(await labUp({ hosts: 3, name: "ui", onReset: { reboot: false, delaySeconds: 0 } }));
    installed = await Installed.install(lab);
    query = await startPrometheus(lab);
  });
  afterEach(async (t) => {
    console.log(`${new Date().toISOString()} ${t.passed ? "ok" : `FAILED (${t.error})`}: ${t.name}`);
    if (t.passed) return;
    await shoot(`failed-${t.name.replaceAll(/\W+/g, "-").slice(0, 40)}`).catch(() => {});
    console.log(await installed.plugin("status").catch(String));
  });
  after(() => undo.disposeAsync());

  it("check says what each host lacks, before there is a cluster", async () => {
    await lab.host("n3").run("mv", ["/usr/bin/socat", "/usr/bin/socat.away"]);
    const lacking = await kubectl("quorate", "check", "n3", "n9");
    await lab.host("n3").run("mv", ["/usr/bin/socat.away", "/usr/bin/socat"]);
    const planned = await kubectl("quorate", "check", "-f", "examples/cluster.yaml");
    console.log(`${lacking.all}\n\n${planned.all}`);
    assert.match(lacking.all, /ZFS pool tank.*Something is missing on n3, n9/s);
    assert.match(lacking.all, /Missing +tools +install socat.*n9\n +Missing +agent +Kubernetes has no such node/s);
    assert.match(
      planned.all,
      /n2\n.*OK +storage tank +ZFS tank\/guests.*OK +link 1 +10\.6\.1\.2\n.*Nothing is missing/s,
    );
    assert.deepEqual([lacking.exitCode, planned.exitCode], [1, 0]);
  });

  it("the page follows a new cluster and its guests, and kubectl completes their names", async () => {
    await installed.offerImage("debian-13", debian.disk);
    await installed.applyCluster({ storages: STORAGES });
    url = undo.use(await startUi({ kubeconfig: lab.kubeconfig, namespace: "lab" })).url;
    ({ page, faults } = await newPage(undo.use(await launchBrowser())));
    await open("");
    await sees("3 of 3 votes", ".tiles", 120_000);
    mkdirSync(join(lab.shared, "backups"));
    const literals = [`--from-literal=RESTIC_PASSWORD=${PASSWORD}`];
    await installed.kubectl(["create", "secret", "generic", "vault", ...literals]);
    const machine = {
      image: "tiny",
      kernel: "tiny-vmlinux",
      initrd: "tiny-initrd",
      networks: [{ name: "lan", bridge: "br0" }],
    };
    const volumes = [{ name: "root", storageName: "tank", size: "64Mi" }];
    await installed.apply(
      ...Object.entries(TINY).flatMap(([name, [initialNodeName, targetNodeName]]) => [
        {
          kind: "Guest",
          metadata: { name, labels: { app: name } },
          spec: { initialNodeName, resources: { memory: "96Mi" }, machine, volumes },
        },
        { kind: "HAResource", metadata: { name }, spec: { failback: "Never" } },
        {
          kind: "ReplicationJob",
          metadata: { name: `${name}.${targetNodeName}` },
          spec: { guestName: name, targetNodeName, schedule: "*/1" },
        },
      ]),
      {
        kind: "BackupStore",
        metadata: { name: "vault" },
        spec: { secretName: "vault", folder: { path: "/srv/shared/backups" } },
      },
    );
    const flags =
      "--image debian-13 --memory 512Mi --disk 2Gi --storage trees --node n3 --bridge br0 --user ops --password-stdin";
    await installed.startPlugin(["create", "guest", "debian", ...flags.split(" ")], {
      input: `${PASSWORD}\n`,
    });
    await installed.plugin("start", "debian");
    for (const name of Object.keys(TINY)) await installed.untilRunning(name, 180_000);
    await sees(/[34] running/, ".tiles");
    assert.match((await kubectl("__complete", "quorate", "why", "-n", "lab", "we")).stdout, /^web1\nweb2\n:4$/);
  });

  it("replicates, snapshots and backs up a guest from the page", async () => {
    const spec = { guestSelector: { matchLabels: { app: "db1" } }, storeName: "vault", schedule: "*/2" };
    await installed.apply({ kind: "BackupPolicy", metadata: { name: "often" }, spec });
    await open("guests/web1");
    await act("Run now");
    await sees(/web1\.n2n2.* agoOn schedule/, ".kept");
    await act("Snapshot");
    await sees(/^Snapshots.*Ready/, ".kept");
    await act("Back up");
    await sees(/^Backups.*vault.*Completed/, ".kept");
    await shoot("guest");
  });

  it("notify test reaches a receiver on loopback", async () => {
    const server = createServer(async (request, response) => {
      notified.push(...(await text(request)).split("\n"));
      response.end();
    });
    undo.use(server.listen(join(lab.shared, "hook")));
    for (const host of lab.hosts) await forwardToReceiver(host);
    await installed.kubectl(["create", "secret", "generic", "ops", "--from-literal=url=http://127.0.0.1:9099/lab"]);
    const receivers = [{ name: "ops", format: "Ntfy", secretName: "ops" }];
    await installed.patch("cluster", "lab", { notifications: { receivers } });
    await until("a delivery", async () =>
      /ops: delivered/.test(await installed.plugin("notify", "test").catch(String)),
    );
  });

  it("shows a host that is cut off, and then the failover with its proof", async () => {
    for (const job of ["web1.n2", "db1.n2"]) await installed.replicate(job);
    await open("hosts/n1");
    await sees(/keeps its quorum. 2 guests fail over/);
    await shoot("host");
    await open("");
    await lab.host("n1").cut();
    try {
      await sees(/Host is not a member.*n1/, ".problems");
      await page.locator('td[title="n2 does not reach n1"]').first().waitFor();
      await shoot("cut");
      await sees(/^n2.*db1.*web1/, ".host", 120_000);
      await shoot("recovered");
      await page.locator("a", { hasText: "Timeline and proof" }).click();
      await sees(/The proof holds.*n1 \(lab\) was lost, and its 2 guests ran elsewhere after/);
      await shoot("failover");
    } finally {
      await lab.host("n1").heal();
      await until("its reset", () => !lab.host("n1").isOn(), 30_000).catch(() => {});
      await lab.host("n1").powerOn();
    }
  });

  it("moves a running guest from the page, and its console and screen follow it", async () => {
    await open("guests/web2/console");
    await sees("Connected on n2", ".console");
    const { page: screen } = await newPage(page.context().browser());
    const screenOn = (node) => screen.locator(".console:has(canvas)", { hasText: `Connected on ${node}` }).waitFor();
    await screen.goto(`${url}#/guests/web2/screen`);
    await screenOn("n2");
    await act("Move", "n3");
    await sees("Connected on n3", ".console", 120_000);
    await screenOn("n3");
    await screen.close();
    await page.locator(".xterm").click();
    await page.keyboard.type("\necho $((6 * 7))-moved\n");
    await sees("42-moved", ".xterm-rows");
    await open("activity");
    await sees(/Live move from n2 to n3Succeeded/);
    await shoot("activity");
  });

  it("lets somebody log in on the console of a Debian", async () => {
    await open("guests/debian/console");
    await sees("Connected on n3", ".console", BOOT_MS);
    await page.locator(".xterm").click();
    const shown = async () => (await page.locator(".xterm-rows").innerText()).trim();
    const hasBooted = async () => /Cloud-init .* finished/.test(await installed.plugin("logs", "debian"));
    await waitFor(hasBooted, BOOT_MS, "cloud-init", { intervalMs: 5_000 });
    for (const [line, answer] of [
      ["", /login:$/],
      ["ops", /Password:$/],
      [PASSWORD, /ops@debian:~\$$/],
      ["uname -sr; id -un", /\nops\s*\n.*\$$/],
    ]) {
      await page.keyboard.type(`${line}\n`);
      await until(String(answer), async () => answer.test(await shown()), 60_000);
    }
    await shoot("console");
    await page.reload();
    await sees("uname -sr; id -un", ".xterm-rows");
  });

  it("shows the load of a host with its pools, and that of a guest across its move", async () => {
    await open("hosts/n3");
    await sees(/CPU.*Used [\d.]+ %.*Memory.*Used \d.*Written \d.*Sent \d/, ".graphs");
    await sees(/^tank ZFS.* used.*Guests [1-9]/, ".pool");
    await sees(/^trees Btrfs.* used.*Guests [1-9]/, ".pool");
    await shoot("host-load");
    await open("guests/web2/load");
    await sees("n3", ".plot .move");
    await open("guests/debian/load");
    await sees(/Used [\d.]+ %.*Used \d+ MiB.*Written \d.*Sent \d/, ".graphs");
    await shoot("guest-load");
  });

  it("shows its screen, which answers to keys", async () => {
    await open("guests/debian/screen");
    const before = await until("text on the screen", async () => (await litPixels()) > 200 && litPixels());
    await page.locator(".viewport canvas").click();
    await page.keyboard.type("typed-in-the-browser", { delay: 50 });
    await until("the echo", async () => (await litPixels()) > before + 200, 30_000).finally(() => shoot("screen"));
    assert.deepEqual(faults, []);
  });

  it("Prometheus has data for each query of the dashboard, and has alerted of the fence", async () => {
    // two-sites.lab.test.ts asks the others.
    const queries = dashboardQueries().filter((each) => !isOfMirrors(each));
    const answers = {};
    const empty = async () => {
      for (const each of queries)
        answers[each] = (await query(each)).map(
          ({ metric, values }) =>
            `${JSON.stringify(metric)} ${[...new Set(values.map(([, value]) => value))].slice(0, 8)}`,
        );
      return queries.filter((each) => !answers[each].some((line) => /[ ,]\d/.test(line)));
    };
    await until("data", async () => (await empty()).length === 0, 45_000).catch(() => {});
    writeFileSync(join(OUT, "queries.json"), JSON.stringify(answers, undefined, 2));
    assert.deepEqual(await empty(), []);
    assert.equal((await query('ALERTS{alertname="QuorateNodeFenced",alertstate="firing",namespace="lab"}')).length, 1);
    assert.notEqual((await query('ALERTS{alertname="QuorateLinkDown",node="n2"}')).length, 0);
  });

  it("the README's picture is made of the healed cluster", async () => {
    await open("");
    await sees(/3 of 3 votes.*On schedule/, ".tiles").catch(() => {});
    await execa(process.execPath, [join(ROOT, "e2e/picture.ts"), "--name=ui", `--out=${OUT}/readme.png`]);
    assert.equal(readFileSync(join(OUT, "readme.png")).toString("latin1", 1, 4), "PNG");
    writeFileSync(
      join(OUT, "objects.json"),
      await installed.kubectl(["get", "quorate,events.events.k8s.io", "-o", "json"]),
    );
    await sees("3 of 3 votes", ".tiles");
  });

  it("the fence, a failed backup and a full pool give one message and one resolution each", async () => {
    const n1 = lab.host("n1");
    await forwardToReceiver(n1);
    const problems = ["Host was fenced: n1", "Scheduled backup fails: often", "Storage has failed: n1"];
    const states = (problem) =>
      notified.filter((line) => line.endsWith(`] ${problem}`)).map((line) => line.startsWith("[Resolved]"));
    // The store stays well, so that the backup itself fails. Its source is the guest's node while the job is suspended.
    const [n2, staging] = [lab.host("n2"), `${PATHS.backups}/staging`];
    const suspendJobs = async (suspend) => {
      for (const job of ["web1.n2", "db1.n2"])
        await installed.kubectl([
          "patch",
          "replicationjob",
          job,
          "--type=merge",
          "-p",
          JSON.stringify({ spec: { suspend } }),
        ]);
    };
    await suspendJobs(true);
    await n2.run("rm", ["-rf", staging]);
    await n2.run("install", ["-D", "/dev/null", staging]);
    const used = Number(await n1.output("zfs", ["get", "-Hpo", "value", "used", "tank/guests"]));
    await n1.run("zfs", ["set", `quota=${used + 2 ** 20}`, "tank/guests"]);
    try {
      await until("the messages", () => problems.every((each) => states(each).length > 0), BOOT_MS);
      const record = async () => (await installed.cluster()).status.notifications.problems;
      await until("their record", async () =>
        (await record()).every((each) => each.endTime || each.announcedTo.length > 0),
      );
      const pods = ["pods", "-n", "quorate-system", "-l", "app.kubernetes.io/component=controllers"];
      await lab.kubectl(["delete", ...pods, "--grace-period=1"]);
    } finally {
      await n2.run("rm", [staging]);
      await n1.run("zfs", ["set", "quota=none", "tank/guests"]);
      await suspendJobs(false);
    }
    await until("the resolutions", () => problems.every((each) => states(each).includes(true)), BOOT_MS);
    for (const each of problems) assert.deepEqual(states(each), [false, true], each);
  });

  it("creates a machine from an uploaded ISO, and gives it a disk, HA, a copy and backups, all in forms", async () => {
    const form = formsOf(page);
    const save = async (entries?) => {
      await form.review(entries);
      await form.apply();
    };
    const edit = async (topic) => {
      await open("guests/setup/settings");
      await form.open(`Edit: ${topic}`);
    };
    await open("images");
    await form.open("Upload");
    await save({ File: debian.cd, Name: "installer" });
    await sees(/installerReadyISO.*n1, n2, n3/);
    await open("guests");
    await form.open("New machine");
    await form.fill({ Name: "setup", Host: "n3", "Install from": "iso", ISO: "installer" });
    await save({ Memory: "256Mi", "Disk size": "64Mi", Storage: "tank" });
    await sees("Connected on n3", ".console", BOOT_MS);
    await until("text on the screen", async () => (await litPixels()) > 200, BOOT_MS);
    await until(
      "the ISO's system",
      async () => /BOOTED-FROM-CD/.test(await installed.plugin("logs", "setup")),
      BOOT_MS,
    );
    await shoot("installer");
    await edit("Disks");
    await form.press("Add a disk");
    await form.fill({ Size: "64Mi" }, "disk1");
    await save();
    // The ISO's system ignores the power button.
    await installed.patch("guest", "setup", { stopTimeoutSeconds: 5 });
    await act("Restart");
    const attached = ["get", "guest", "setup", "-o", "jsonpath={.status.volumes[*].name}"];
    await until("the new disk", async () => /disk1/.test(await installed.kubectl(attached)), BOOT_MS);
    for (const [topic, entries] of [
      ["High availability", { "Requested state": "Started" }],
      ["Replication", {}],
      ["Backup schedule", { Schedule: "*/2" }],
    ]) {
      await edit(topic);
      await save(entries);
    }
    await shoot("settings");
    await open("guests/setup");
    await sees(/HAStarted/, ".facts", BOOT_MS);
    await sees(/^Copies.*On schedule/, ".kept", BOOT_MS);
    await sees(/^Backups.*vault.*Completed.*by policy setup/, ".kept", BOOT_MS);
    assert.deepEqual(faults, []);
  });

  it("replicates back after a live migration, while a backup reads the disk that was left on userland ZFS", async () => {
    const status = async (kind, name) => JSON.parse(await installed.kubectl(["get", kind, name, "-o", "json"])).status;
    const source = (await status("guest", "debian")).nodeName;
    const targetNodeName = source === "n3" ? "n2" : "n3";
    const job = `debian.${targetNodeName}`;
    await installed.apply(
      {
        kind: "ReplicationJob",
        metadata: { name: job },
        spec: { guestName: "debian", targetNodeName, intervalSeconds: 10 },
      },
      {
        kind: "Backup",
        metadata: { name: "slow" },
        spec: { guestName: "debian", storeName: "vault", bandwidth: "200k" },
      },
    );
    await until("the upload", async () => (await status("backup", "slow"))?.phase === "Running", BOOT_MS);
    await installed.plugin("migrate", "debian", targetNodeName, "--live", "--wait");
    const movedMs = Date.now();
    const isCopied = async () => Date.parse((await status("replicationjob", job)).lastSyncTime) > movedMs;
    await until("a copy on the former host", isCopied, 180_000);
    assert.equal((await status("backup", "slow")).phase, "Running");
  });
});
