/** The life of a Debian container. The steps go on after a failure. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type Backup, findCondition, type GuestSnapshot } from "../../crds/index.ts";
import { startPlugin, typeOnConsole } from "../../plugin/console/testing/index.ts";
import { example, type } from "../docs/testing/page.ts";
import { ensureDebianContainer, whyNoLab } from "../lab/index.ts";
import { NAMESPACE } from "../lab/installed/index.ts";
import { ADDRESS, installContainer, MAKE_FILES, SHOW_FILES } from "./debian-container.ts";
import { sceneOf } from "./scene.ts";
import { Timeline, untilRecovered } from "./timeline.ts";
import { explainFailures, JOB, stop, until } from "./web1.ts";

describe("a container", { skip: whyNoLab() ?? false }, () => {
  const scene = sceneOf("containers", installContainer, { hosts: 3, services: true });
  explainFailures(
    () => scene().installed,
    "guests,haresources,replicationjobs,migrations,guestsnapshots,backups,restores",
  );
  const user = () => ({ kubeconfig: scene().lab.kubeconfig, namespace: NAMESPACE });
  const plugin = (...words: string[]) => scene().installed.plugin(...words);
  const exec = (guest: string, line: string, input = "") => {
    const child = startPlugin(user(), "exec", "-i", guest, "--", "sh", "-ec", line);
    child.stdin.end(input);
    return child.ended;
  };
  const inside = async (line: string, guest = "web1") => {
    const { exitCode, stdout, stderr } = await exec(guest, line);
    assert.equal(exitCode, 0, `${line}: ${stdout}${stderr}`);
    return stdout.trim();
  };
  const untilServing = async (node: string) => {
    await scene().installed.untilRunning("web1", 120_000, node);
    return (await scene().installed.untilAnswer(`http://${ADDRESS}/`, 60_000)).trim();
  };
  const write = (text: string) => inside(`echo ${text} >/srv/www/index.html`);
  let files = "";

  it("is made from a template, and runs systemd within its limits", async () => {
    const { lab, installed } = scene();
    assert.equal(await inside("systemctl is-system-running --wait || systemctl --failed"), "running");
    assert.equal(
      await inside("hostname; cat /media/films/host; free -m | grep -o 'Mem: *256'| tr -d ' '"),
      "web1\nn1\nMem:256",
    );
    await inside(MAKE_FILES);
    files = await inside(SHOW_FILES);
    assert.match(files, /owner: www-data.*default:group:news.*user:backup:rw.*note="kept".*\n2\ncapable.*\n0\n1$/s);
    const onHost = await lab.host("n1").output("find", ["/srv/btrfs", "-name", "setuid", "-printf", "%U\\n"]);
    assert.match(onHost, /^100000\b/);
    const guest = await installed.guest();
    assert.deepEqual(guest.status?.addresses, [ADDRESS]);
    assert.match(findCondition(guest, "Ready")?.message ?? "", /not replicated: the host's \/srv\/films/);
  });

  it("has a console, and runs commands", async () => {
    await typeOnConsole(user(), "web1", "echo $((6 * 111))", /666/);
    assert.match(await plugin("logs", "web1"), /Debian.*666/s);
    const { exitCode, stdout, stderr } = await exec("web1", "wc -c; echo no >&2; exit 7", "x".repeat(3_000_000));
    assert.deepEqual([exitCode, stdout, stderr], [7, "3000000\n", "no\n"]);
  });

  it("outlives its agent, reboots, and is started only by the agent", async () => {
    const { lab, installed } = scene();
    const boot = () => inside("cat /proc/sys/kernel/random/boot_id");
    const [before, { status }] = [await boot(), await installed.guest()];
    const agent = ["-l", "app.kubernetes.io/component=agent", "--field-selector=spec.nodeName=n1"];
    await lab.kubectl(["delete", "pod", "-n", "quorate-system", ...agent, "--grace-period=0", "--force"]);
    await until("the new agent", async () => (await boot()) === before);
    await exec("web1", "systemctl reboot");
    await until("the reboot", async () => (await boot()) !== before);
    assert.equal(await inside(SHOW_FILES), files);
    assert.equal((await installed.guest()).status?.pid, status?.pid);
    await lab
      .host("n1")
      .run("systemctl", ["restart", "quorate-guest-lab.web1.container.service"], { exitCodes: [0, 1, 5] });
    await until(
      "a new run",
      async () => ((await installed.guest()).status?.run?.number ?? 0) > (status?.run?.number ?? 0),
    );
    await untilServing("n1");
  });

  it("fails over with its files, owners and ACLs", async () => {
    const { lab, installed } = scene();
    await write("replicated");
    await installed.replicate(JOB, 120_000);
    const timeline = new Timeline("failover of a container");
    await lab.host("n1").cut();
    await untilRecovered(installed, lab.host("n1"), timeline, 180_000);
    assert.equal(await untilServing("n2"), "replicated");
    timeline.mark("answers");
    timeline.record();
    assert.equal(await inside(SHOW_FILES), files);
    assert.equal(await inside("cat /media/films/host"), "n2");
  });

  it("is moved with all that it wrote", async () => {
    await write("moved");
    await plugin("migrate", "web1", "n1", "--watch");
    assert.equal(await untilServing("n1"), "moved");
    assert.equal(await inside(SHOW_FILES), files);
  });

  it("returns to a snapshot, which has a clone", async () => {
    const { installed } = scene();
    await write("before");
    await plugin("snapshot", "create", "web1", "before");
    assert.equal((await installed.get<GuestSnapshot>("guestsnapshot", "before")).status?.consistency, "Frozen");
    await inside("rm -r /srv/data/* /srv/www/*");
    await stop(installed, "web1");
    await plugin("snapshot", "restore", "before");
    await plugin("start", "web1");
    assert.equal(await untilServing("n1"), "before");
    assert.equal(await inside(SHOW_FILES), files);
    await plugin("clone", "before", "web2", "--start");
    await until("DHCP", async () =>
      /^10\.6\.2\.1\d\d$/.test((await installed.guest("web2")).status?.addresses?.[0] ?? ""),
    );
    assert.equal(await inside(`hostname; ${SHOW_FILES}`, "web2"), `web2\n${files}`);
    await stop(installed, "web2");
  });

  it("is backed up, and restored under another name", async () => {
    const { installed } = scene();
    await installed.kubectl(["create", "secret", "generic", "vault", "--from-literal=RESTIC_PASSWORD=horse"]);
    await scene().lab.host("n1").run("mkdir", ["-p", "/srv/shared/backups"]);
    const spec = { secretName: "vault", folder: { path: "/srv/shared/backups" } };
    await installed.apply({ kind: "BackupStore", metadata: { name: "folder" }, spec });
    await write("saved");
    await installed.apply({
      kind: "Backup",
      metadata: { name: "first" },
      spec: { guestName: "web1", storeName: "folder" },
    });
    const phase = async () => (await installed.get<Backup>("backup", "first")).status?.phase ?? "";
    await until("the backup", async () => ["Completed", "Failed"].includes(await phase()), 120_000);
    await plugin("backup", "restore", "first", "--as", "web3", "--node", "n3");
    await plugin("start", "web3");
    await installed.untilRunning("web3", 90_000, "n3");
    assert.equal(await inside(`cat /srv/www/index.html; ${SHOW_FILES}`, "web3"), `saved\n${files}`);
    await stop(installed, "web3");
  });

  it("passes drills from its copy and from its backup", async () => {
    const { installed } = scene();
    for (const [name, source] of Object.entries({ copy: {}, backup: { backupStoreName: "folder" } })) {
      const spec = { guestName: "web1", readiness: { type: "Console", text: "Debian" }, schedule: "yearly", ...source };
      await installed.apply({ kind: "FailoverTest", metadata: { name }, spec });
      assert.match(await plugin("drill", name), /passed on/);
    }
    await until("the clones to go", async () => !/(copy|backup)-/.test(await installed.kubectl(["get", "guests"])));
  });

  it("is created by one command, without nesting", async () => {
    const flags = ["--image=debian-13-root", "--storage=trees", "--disk=400Mi", "--bridge=br0", "--node=n1", "--ha"];
    const { stdout } = await scene().installed.startPlugin(["create", "container", "small", ...flags], {
      timeout: 200_000,
    });
    const [, address] = /small runs on n1 at (10\.6\.2\.1\d\d)/.exec(stdout) ?? assert.fail(stdout);
    assert.match(await scene().installed.untilAnswer(`http://${address}/`, 60_000), /container/);
  });

  it("is created from an uploaded archive, as the manual says", async () => {
    const { kubeconfig, path, shared } = scene().lab;
    const block = example("how-to/containers.md", "image upload", {
      "debian-13-root": "uploaded",
      "debian-13-standard.tar.zst": await ensureDebianContainer(console.log),
      "--storage tank": "--storage trees --disk 400Mi",
    });
    assert.match(await type(block, { kubeconfig, path, folder: shared }), /VERSION_ID="13"/);
    await stop(scene().installed, "dns1");
  });

  it("is not started as privileged unless the Cluster allows it", async () => {
    const { installed } = scene();
    const volumes = [{ name: "root", storageName: "tank", size: "400Mi" }];
    const spec = { runStrategy: "Always", volumes, container: { image: "debian-13-root", privileged: true } };
    await installed.apply({ kind: "Guest", metadata: { name: "trusted" }, spec });
    const why = async () => findCondition(await installed.guest("trusted"), "Ready")?.message ?? "";
    await until("the refusal", async () => /could not start.*is a privileged container/.test(await why()));
    assert.equal((await installed.guest("trusted")).status?.state, "Stopped");
  });

  it("is one of ten from one template and one manifest, each with its own host name and address", async () => {
    const { installed } = scene();
    const ten = Array.from({ length: 10 }, (_, i) => ({ name: `shop${i}`, address: `10.6.2.${220 + i}` }));
    const guestOf = ({ name, address }) => {
      const overrides = { container: { networks: [{ name: "eth0", address: `${address}/24` }] } };
      return {
        kind: "Guest",
        metadata: { name },
        spec: { runStrategy: "Always", template: { name: "debian", overrides } },
      };
    };
    await installed.apply(...ten.map(guestOf));
    for (const { name, address } of ten) {
      await installed.untilRunning(name, 240_000);
      await inside("hostname >/srv/www/index.html", name);
      assert.equal((await installed.untilAnswer(`http://${address}/`, 120_000)).trim(), name);
    }
  });

  it("never ran twice", () => assert.equal(scene().watch.most, 1));
});
