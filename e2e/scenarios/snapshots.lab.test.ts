import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type DiskInventory, type FailoverTest, findCondition, type GuestSnapshot } from "../../crds/index.ts";
import { whyNoLab } from "../lab/index.ts";
import { sceneOf } from "./scene.ts";
import { Timeline, untilRecovered } from "./timeline.ts";
import { addUefiKernel, MOUNT_VARIABLES, VENDOR, writeNote } from "./uefi-guest.ts";
import { controllerMetrics, explainFailures, installWeb1, JOB, stop, typeInto, until } from "./web1.ts";

describe("snapshots of a guest on ZFS and btrfs", { skip: whyNoLab() ?? false }, () => {
  const scene = sceneOf("snapshots", installWeb1);
  explainFailures(() => scene().installed, "guests,guestsnapshots,failovertests");
  const plugin = (...words: string[]) => scene().installed.plugin(...words);
  const snapshot = (name: string) => scene().installed.get<GuestSnapshot>("guestsnapshot", name);
  const onDisks = (node: string) =>
    scene().lab.host(node).output("sh", ["-c", "zfs list -H -t all -o name; find /srv/btrfs -maxdepth 3"]);
  const drill = (spec: object) =>
    scene().installed.apply({
      kind: "FailoverTest",
      metadata: { name: "drill" },
      spec: { guestName: "web1", readiness: { type: "Console", text: "READY" }, schedule: "yearly", ...spec },
    });
  const drilled = async () => (await scene().installed.get<FailoverTest>("failovertest", "drill")).status;

  /** Waits for the system, because the firmware reads the console too. */
  async function boot(name: string): Promise<void> {
    const lastBoot = async () => (await plugin("logs", name).catch(() => "")).match(/READY boot=\S+/g)?.at(-1);
    const before = await lastBoot();
    await plugin("start", name);
    await until(`${name} to boot`, async () => ((await lastBoot()) ?? before) !== before, 240_000);
  }

  it("are taken, and say when the copy has them", async (t) => {
    const { installed } = scene();
    for (const name of ["first", "second"]) {
      await typeInto(scene(), "web1", `echo ${name} >/data/note; sync`);
      t.diagnostic(await plugin("snapshot", "create", "web1", name));
    }
    await installed.replicate(JOB);
    await until("the copy", async () => findCondition(await snapshot("second"), "Replicated")?.status === "True");
    t.diagnostic(await plugin("snapshot", "list"));
    await assert.rejects(plugin("snapshot", "restore", "first"), /not stopped/);
  });

  it("pass a drill from the copy, which leaves nothing behind", async (t) => {
    const { installed } = scene();
    await drill({ timeoutSeconds: 60 });
    t.diagnostic(await plugin("drill", "drill"));
    const status = await drilled();
    assert.equal(status?.lastRun?.nodeName, "n2");
    await installed.replicate(JOB);
    await until("the clone to go", async () => !/drill-/.test(await installed.kubectl(["get", "guests"])));
    await until("its disks to go", async () => !(await onDisks("n2")).includes(`vm-${status?.cloneVmid}-`), 30_000);
  });

  it("get their objects back, and make a clone that can be moved and has its own identity", async (t) => {
    const { installed } = scene();
    const before = await snapshot("second");
    await installed.kubectl(["delete", "guestsnapshot", "second", "--wait=false"]);
    await installed.kubectl(["patch", "guestsnapshot/second", "--type=merge", '-p={"metadata":{"finalizers":null}}']);
    await until("the object", async () => {
      const now = await snapshot("second").catch(() => before);
      return now.metadata.uid !== before.metadata.uid && findCondition(now, "Ready")?.status === "True";
    });
    assert.deepEqual((await snapshot("second")).status?.definition, before.status?.definition);
    t.diagnostic(await plugin("clone", "second", "web2"));
    t.diagnostic(await plugin("migrate", "web2", "n3"));
    await plugin("start", "web2");
    await installed.untilRunning("web2", 60_000, "n3");
    assert.match(await typeInto(scene(), "web2", "cat /data/note"), /second/);
    const [uuid, other] = [await installed.guest("web2"), await installed.guest()].map(
      (of) => of.status?.hardware?.uuid,
    );
    assert.ok(uuid !== undefined && uuid !== other);
    await plugin("stop", "web2");
  });

  it("give another guest a file back, if it is on a node that has them", async (t) => {
    const { installed } = scene();
    const attach = (guest: string) => plugin("snapshot", "restore", "first", "--volume", "root", "--attach-to", guest);
    await assert.rejects(attach("web2"), /is on n3, .*kubectl quorate migrate web2 n1/);
    await plugin("clone", "second", "web3");
    await boot("web3");
    const result = await attach("web3");
    t.diagnostic(result);
    if (!result.includes("the volume is attached")) {
      await stop(installed, "web3");
      await boot("web3");
    }
    const disk = "/dev/$(grep -l restored-root /sys/block/*/serial | cut -d/ -f4)";
    const read = `mkdir -p /tmp/old; mount -t ext4 -o ro,noload ${disk} /tmp/old && cat /tmp/old/data/note /data/note`;
    await until("the file", async () => /first\s+second/.test(await typeInto(scene(), "web3", read)));
    await stop(installed, "web3");
    await plugin("remove", "web3", "--confirm", "web3");
  });

  it("survive a failover, and the older one is restored and replicated incrementally", async (t) => {
    const { lab, installed } = scene();
    await typeInto(scene(), "web1", "echo third >/data/note; sync");
    await installed.replicate(JOB);
    await lab.host("n1").powerOff();
    await untilRecovered(installed, lab.host("n1"), new Timeline("snapshots"));
    await lab.host("n1").powerOn();
    await installed.untilRunning("web1", 120_000, "n2");
    await installed.patch("guest", "web1", { resources: { cpu: 2 } });
    assert.match(await typeInto(scene(), "web1", "cat /data/note"), /third/);
    await stop(installed, "web1");
    const run = (await installed.guest()).status?.run?.number ?? Infinity;
    t.diagnostic(await plugin("snapshot", "restore", "first"));
    const { spec, status } = await installed.guest();
    assert.deepEqual([spec.resources.cpu, status?.run?.number], [1, run + 1]);
    await installed.untilRecoveryPoints("n2", 2);
    const copies = async () => (await installed.get<DiskInventory>("diskinventory", "n1")).status?.disks ?? [];
    await until(
      "the copy",
      async () => (await copies()).some((disk) => disk.role === "Copy" && disk.run === run + 1),
      20_000,
    );
    // As after a restore of the objects: the request is there, and its answer is lost.
    await installed.kubectl([
      "patch",
      "guestsnapshot/first",
      "--subresource=status",
      "--type=merge",
      '-p={"status":{"restore":null}}',
    ]);
    await until("the answer", async () => (await snapshot("first")).status?.restore?.message !== undefined, 20_000);
    assert.equal((await installed.guest()).status?.run?.number, run + 1);
    await plugin("start", "web1");
    await installed.untilRunning("web1", 120_000, "n2");
    assert.match(await typeInto(scene(), "web1", "cat /data/note"), /first/);
    assert.equal((await installed.replicate(JOB, 120_000)).status?.lastRun?.full, false);
    const policy = { guestSelector: {}, schedule: "*/1", retention: { last: 1 } };
    await installed.apply({ kind: "SnapshotPolicy", metadata: { name: "often" }, spec: policy });
  });

  it("fail a drill when the copy cannot boot", async () => {
    const { lab, installed } = scene();
    await stop(installed, "web1");
    const wipe = [
      "if=/dev/zero",
      "of=/srv/tank/vm-100-root/disk.raw",
      "bs=1M",
      "count=1",
      "conv=notrunc,nocreat,fsync",
    ];
    await lab.host((await installed.guest()).status?.nodeName ?? "").output("dd", wipe);
    await installed.replicate(JOB);
    const vmid = (await drilled())?.cloneVmid;
    await assert.rejects(plugin("drill", "drill"), /ended before it was ready/);
    assert.equal((await drilled())?.cloneVmid, vmid);
    assert.match(
      await controllerMetrics(scene()),
      /quorate_failover_test_failed\{namespace="lab",failovertest="drill"\} 1/,
    );
  });

  it("are destroyed on all nodes, and taken by schedule", async () => {
    const name = (await snapshot("first")).status?.snapshotName ?? "?";
    assert.match(await plugin("snapshot", "delete", "first"), /destroyed/);
    for (const node of ["n1", "n2"])
      await until(`it to leave ${node}`, async () => !(await onDisks(node)).includes(name), 30_000);
    await until("the schedule", async () => /web1\.often\.\S+ +web1 +Available/.test(await plugin("snapshot", "list")));
  });

  it("UEFI, a TPM and a cloud-init password: the machine passes drills from its copy and from a backup", async (t) => {
    const { lab, installed } = scene();
    await installed.kubectl(["delete", "snapshotpolicy", "often", "--ignore-not-found"]);
    await addUefiKernel(lab.hosts);
    await lab.host("n1").run("mkdir", ["-p", "/var/backups/lab"]);
    await installed.kubectl(["create", "secret", "generic", "vault", "--from-literal=RESTIC_PASSWORD=correct horse"]);
    await installed.kubectl(["create", "secret", "generic", "vm", "--from-literal=password=not-real"]);
    const cloudInit = { user: "demo", password: { secretName: "vm", key: "password" } };
    const files = { image: "tiny", kernel: "uefi-vmlinuz", initrd: "uefi-initrd" };
    const spec = {
      initialNodeName: "n1",
      runStrategy: "Manual",
      resources: { memory: "256Mi" },
      machine: { ...files, firmware: "UEFI", tpm: "Enabled", cloudInit },
      volumes: [{ name: "root", storageName: "trees", size: "64Mi" }],
    };
    const store = { secretName: "vault", folder: { path: "/var/backups/lab" }, nodeNames: ["n1"] };
    const job = { guestName: "vm", targetNodeName: "n2", schedule: "sun 03:00" };
    await installed.apply(
      { kind: "Guest", metadata: { name: "vm" }, spec },
      { kind: "ReplicationJob", metadata: { name: "vm.n2" }, spec: job },
      { kind: "BackupStore", metadata: { name: "vault" }, spec: store },
    );
    await boot("vm");
    await typeInto(scene(), "vm", writeNote("kept"));
    await plugin("snapshot", "create", "vm", "vm-kept");
    await installed.apply({
      kind: "Backup",
      metadata: { name: "vm-kept" },
      spec: { guestName: "vm", storeName: "vault" },
    });
    await installed.kubectl(["wait", "backup/vm-kept", "--for=condition=Ready", "--timeout=50s"]);
    await installed.replicate("vm.n2");
    for (const [name, source] of Object.entries({ copy: {}, backup: { backupStoreName: "vault" } })) {
      const test = { guestName: "vm", readiness: { type: "Console", text: "READY" }, schedule: "yearly", ...source };
      await installed.apply({ kind: "FailoverTest", metadata: { name }, spec: { ...test, timeoutSeconds: 150 } });
      const { stdout } = await installed.startPlugin(["drill", name], { timeout: 180_000 });
      assert.match(stdout, name === "copy" ? /passed on n2/ : /passed on n1/);
      t.diagnostic(stdout);
    }
  });

  it("UEFI, a TPM and a cloud-init password: the machine boots from its backup and from its snapshot", async () => {
    const { installed } = scene();
    const assertBoots = async (name: string) => {
      await boot(name);
      const read = `tail -c +5 /tmp/vars/*-${VENDOR}; echo; cat /data/note; ls /sys/firmware/acpi/tables`;
      assert.match(await typeInto(scene(), name, `${MOUNT_VARIABLES}; ${read}`), /^kept\s+kept\s.*TPM2/s);
    };
    await typeInto(scene(), "vm", writeNote("later"));
    await stop(installed, "vm");
    await plugin("snapshot", "restore", "vm-kept");
    await plugin("backup", "restore", "vm-kept", "--as", "twin");
    const volumes = (await installed.guest("twin")).status?.volumes?.map(({ name }) => name);
    assert.deepEqual(volumes, ["root", "uefi-vars", "tpm-state"]);
    await Promise.all(["vm", "twin"].map(assertBoots));
  });

  it("are removed with their guest", async (t) => {
    const { installed } = scene();
    t.diagnostic(await plugin("remove", "web1", "--confirm", "web1"));
    for (const node of ["n1", "n2"]) assert.doesNotMatch(await onDisks(node), /vm-100-/);
    await until(
      "the objects to go",
      async () => !/web1/.test(await installed.kubectl(["get", "guestsnapshots,failovertests"])),
      30_000,
    );
  });
});
