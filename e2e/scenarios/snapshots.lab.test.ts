import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type DiskInventory, type FailoverTest, findCondition, type GuestSnapshot } from "../../crds/index.ts";
import { whyNoLab } from "../../lab/index.ts";
import { sceneOf } from "./scene.ts";
import { Timeline, untilRecovered } from "./timeline.ts";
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

  it("survive a failover, and the older one is restored as the newest data, with a difference", async (t) => {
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

  it("go with a guest that is removed", async (t) => {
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
