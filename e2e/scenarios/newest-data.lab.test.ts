import assert from "node:assert/strict";
import { afterEach, describe, it } from "node:test";
import { type DiskInventory, findCondition } from "../../crds/index.ts";
import { systemClock } from "../../lib/clock.ts";
import { type Lab, type LabHost, waitFor, whyNoLab } from "../lab/index.ts";
import { Installed } from "../lab/installed/index.ts";
import { fillBtrfs, STORAGES } from "./lab-volume.ts";
import { sceneOf } from "./scene.ts";
import { untilOnline } from "./shared-guest.ts";

const skip = whyNoLab() ?? false;
/** One record in each sector of the guest's third disk. The second one is the witness. */
const DISK = "/dev/vdc";

/** Jobs run only when the test or an event asks for it, so each copy is as old as the test has left it. */
async function install(lab: Lab): Promise<Installed> {
  const installed = await Installed.install(lab);
  const volumes = [
    { name: "root", storageName: "tank", size: "64Mi" },
    { name: "witness", storageName: "tank", size: "4Mi" },
    { name: "records", storageName: "trees", size: "4Mi" },
  ];
  const changes: Record<string, object> = {
    Cluster: { storages: STORAGES },
    Guest: { vmid: 100, volumes },
    HAResource: { groupName: undefined },
    ReplicationJob: { schedule: "*-02-29 00:00" },
  };
  await installed.applyExamples((object) =>
    object.kind in changes ? { ...object, spec: { ...object.spec, ...changes[object.kind] } } : object,
  );
  await installed.untilRunning("web1", 180_000, "n1");
  return installed;
}

describe("a guest on ZFS and btrfs starts from its newest data", { skip }, () => {
  const scene = sceneOf("newest-data", install);
  const state = (wanted: string) =>
    waitFor(async () => (await scene().installed.resource()).status?.state === wanted, 120_000, `web1 to be ${wanted}`);

  async function running(notOn?: LabHost): Promise<LabHost> {
    const { lab, installed } = scene();
    const node = async () => {
      const { state, lastNodeName } = (await installed.guest()).status ?? {};
      return state === "Running" && lastNodeName !== notOn?.name && lastNodeName;
    };
    return lab.host(await waitFor(node, 180_000, "web1 to run"));
  }

  async function records(host: LabHost): Promise<string[]> {
    const read = `dd if=${DISK} count=64 2>/dev/null | tr -d '\\0'`;
    return (await scene().installed.inGuest(host, "web1", read, 90_000)).split("\n").filter(Boolean);
  }

  /** @returns all records, with the new one */
  async function write(host: LabHost): Promise<string[]> {
    const before = await records(host);
    const record = `${before.length}.${host.name}`;
    const line = `echo ${record} | dd of=${DISK} seek=${before.length} conv=sync,notrunc,fsync`;
    await scene().installed.inGuest(host, "web1", line);
    return [...before, record];
  }

  /** @returns the times between which the snapshots were taken */
  async function replicate(): Promise<{ from: number; to: number }> {
    const from = systemClock.wallMs();
    for (const job of ["web1.n2", "web1.n3"]) await scene().installed.replicate(job, 90_000);
    return { from, to: systemClock.wallMs() };
  }

  async function failoverFrom({ name }: LabHost) {
    const told = async () => {
      const { lastFailover } = (await scene().installed.resource()).status ?? {};
      return lastFailover?.sourceNodeName === name && lastFailover.startTime !== undefined && lastFailover;
    };
    const failover = await waitFor(told, 30_000, `the record of the failover from ${name}`);
    console.log(JSON.stringify(failover));
    return failover;
  }

  async function powerOn(host: LabHost): Promise<void> {
    await host.powerOn();
    await untilOnline(scene().installed, host);
  }

  function untilConsentNeeded(): Promise<boolean> {
    const isNeeded = async () => findCondition(await scene().installed.resource(), "Fresh")?.reason === "ConsentNeeded";
    return waitFor(isNeeded, 180_000, "web1 to wait for consent", { intervalMs: 500 });
  }

  /** Ends all hosts with a record that no copy has, and switches the guest's host on a minute after the others. */
  async function outlastsOutage(end: (others: LabHost[], home: LabHost) => Promise<unknown>): Promise<void> {
    const { installed, lab } = scene();
    const home = await running();
    const others = lab.hosts.filter((host) => host !== home);
    await replicate();
    const written = await write(home);
    const { startTime } = (await installed.guest()).status ?? {};
    await end(others, home);
    await Promise.all(others.map((host) => host.powerOn()));
    const isAwaited = async () => /waits up to five/.test(findCondition(await installed.resource(), "Ready")?.message);
    await waitFor(isAwaited, 240_000, `HA to wait for ${home.name}`, { intervalMs: 500 });
    await systemClock.sleep(60_000);
    await powerOn(home);
    await waitFor(async () => (await installed.guest()).status?.startTime !== startTime, 180_000, "web1 to start");
    assert.equal(await running(), home);
    assert.deepEqual(await records(home), written);
  }

  afterEach(async (t) => {
    const { installed, watch } = scene();
    console.log(await installed.plugin("disks"));
    assert.ok(watch.most <= 1, "the guest ran twice");
    if (!("error" in t) || !t.error) return;
    console.log(t.error);
    console.log(await installed.plugin("why", "web1").catch(String));
    console.log(await installed.kubectl(["get", "replicationjobs"]));
    console.log((await installed.kubectl(["events"])).split("\n").slice(-40).join("\n"));
  });

  it("after a stop, a power cycle of its host, and a start", async () => {
    const { installed } = scene();
    const home = await running();
    await replicate();
    const written = await write(home);
    await installed.plugin("stop", "web1");
    await state("Stopped");
    await home.powerOff();
    await waitFor(async () => (await installed.guest()).status?.nodeName !== home.name, 90_000, "web1 to leave");
    await powerOn(home);
    await installed.plugin("start", "web1");
    assert.deepEqual(await records(await running()), written);
  });

  it("after its host was shut down, with an age of zero and no recovery point", async () => {
    const home = await running();
    await replicate();
    const written = await write(home);
    await home.shutdown(120_000);
    assert.deepEqual(await records(await running(home)), written);
    assert.equal((await failoverFrom(home)).ageOfDataSeconds, 0);
    await powerOn(home);
    await replicate();
    for (const host of scene().lab.hosts)
      assert.doesNotMatch(await host.output("sh", ["-c", "zfs list -H; ls /srv/btrfs"]), /kept-/, host.name);
  });

  it("after poweroff on each host in turn", () =>
    outlastsOutage(async (others, home) => {
      for (const host of [...others, home]) await host.shutdown(180_000);
    }));

  it("after a power cut of all hosts", () =>
    outlastsOutage((others, home) => Promise.all([...others, home].map((host) => host.powerOff()))));

  it("after its pool was full, without a restart", async () => {
    const { installed } = scene();
    const home = await running();
    await replicate();
    const written = await write(home);
    const { startTime } = (await installed.guest()).status ?? {};
    await fillBtrfs(home, "256M 8M 128K");
    await installed.inGuest(
      home,
      "web1",
      `(sleep 2; dd if=/dev/urandom of=${DISK} bs=64k seek=1 conv=fsync) >/dev/null 2>&1 & true`,
    );
    await untilConsentNeeded();
    assert.equal(findCondition(await installed.guest(), "Ready")?.reason, "NoSpace");
    await systemClock.sleep(15_000);
    await home.run("sh", ["-c", "rm /srv/btrfs/*.filler; sync -f /srv/btrfs"], { timeoutMs: 180_000 });
    const isReady = async () => findCondition(await installed.guest(), "Ready")?.status === "True";
    await waitFor(isReady, 180_000, "web1 to resume", { intervalMs: 500 });
    assert.deepEqual(await records(home), written);
    assert.equal((await installed.guest()).status?.startTime, startTime);
  });

  it("after a move without a job, and an outage of its new host", async () => {
    const { installed, lab } = scene();
    const first = await running();
    const home = lab.hosts.find((host) => host !== first) ?? assert.fail();
    const jobs = await installed.jobs();
    await installed.kubectl(["delete", "replicationjobs", "--all", "--timeout=120s"], { timeoutMs: 150_000 });
    await installed.plugin("migrate", "web1", home.name, "--wait");
    const written = await write(await running(first));
    await home.powerOff();
    await untilConsentNeeded();
    await systemClock.sleep(15_000);
    const { startTime } = (await installed.guest()).status ?? {};
    await powerOn(home);
    await waitFor(async () => (await installed.guest()).status?.startTime !== startTime, 180_000, "web1 to start");
    assert.deepEqual(await records(home), written);
    await installed.plugin("migrate", "web1", first.name, "--wait");
    for (const { metadata, spec } of jobs)
      await installed.apply({ kind: "ReplicationJob", metadata: { name: metadata.name }, spec });
  });

  it("after two failures in a row, and the status names the age of the copy", async () => {
    const { installed } = scene();
    const first = await running();
    const replicated = await write(first);
    const copied = await replicate();
    await write(first);
    await systemClock.sleep(10_000);
    const lostMs = systemClock.wallMs();
    await first.powerOff();
    const second = await running(first);
    assert.deepEqual(await records(second), replicated);
    const { ageOfDataSeconds = Number.NaN, cutTime = "" } = await failoverFrom(first);
    // Times are stored in whole seconds.
    assert.ok(ageOfDataSeconds >= (lostMs - copied.to) / 1000 - 3, "the copy is said to be newer than it is");
    assert.ok(ageOfDataSeconds <= (Date.parse(cutTime) - copied.from) / 1000 + 3, "the copy is said to be older");

    // The first host comes back with a record that the guest went on without. That must not count as newer.
    const written = await write(second);
    await powerOn(first);
    await replicate();
    await installed.untilRecoveryPoints(first.name, 1);
    await second.powerOff();
    assert.deepEqual(await records(await running(second)), written);
  });

  it("when the newest copy is on a node in maintenance", async () => {
    const { installed, lab } = scene();
    const home = await running();
    await replicate();
    const holder = home.name === "n3" ? "n2" : "n3";
    await installed.plugin("maintenance", holder, "on");
    const written = await write(home);
    await installed.replicate(`web1.${holder}`, 90_000);
    await home.powerOff();
    const target = await running(home);
    assert.notEqual(target, lab.host(holder));
    assert.deepEqual(await records(target), written);
    assert.equal((await failoverFrom(home)).targetNodeName, target.name);
    await installed.plugin("maintenance", holder, "off");
    await powerOn(home);
    await replicate();
  });

  it("or with consent from its copy, after a pool was lost on a living host", async () => {
    const { installed } = scene();
    const home = await running();
    const replicated = await write(home);
    const copied = await replicate();
    await home.run("umount", ["--lazy", "/srv/btrfs"]);
    await untilConsentNeeded();
    assert.equal(await running(), home);
    await installed.plugin("consent", "web1");
    assert.deepEqual(await records(await running(home)), replicated);
    const { reason, ageOfDataSeconds = 0 } = await failoverFrom(home);
    assert.equal(reason, "DataMissing");
    const { storages = [] } = (await installed.get<DiskInventory>("diskinventory", home.name)).status ?? {};
    const failedMs = Date.parse(storages.find(({ name }) => name === "trees")?.failureTime ?? "");
    assert.ok(failedMs >= copied.to - 1000, "the report names the time of the failure");
    // The guest could write to its open disks for as long as it ran.
    assert.ok(ageOfDataSeconds >= (failedMs - copied.to) / 1000 + 57, "the copy is said to be newer than it is");
    assert.equal(findCondition(await installed.node(home.name), "StoragesAvailable")?.reason, "StorageMissing");
    assert.match(await installed.kubectl(["events", "--for", `clusternode/${home.name}`]), /StorageFailed/);
    assert.equal(home.isOn(), true);
    await home.powerOff();
  });

  it("and is removed with all its data, also from a host that is off meanwhile", async () => {
    const { lab, installed } = scene();
    const home = await running();
    const away = lab.hosts.find((host) => host.name !== home.name) ?? assert.fail();
    await replicate();
    await assert.rejects(installed.plugin("remove", "web1", "--confirm", "web1"), /kubectl quorate stop web1/);
    await installed.plugin("stop", "web1");
    await state("Stopped");
    await away.powerOff();
    const isAway = async () => findCondition(await installed.node(away.name), "AgentReady")?.status !== "True";
    await waitFor(isAway, 60_000, `${away.name} to be missed`);
    const said = await installed.plugin("remove", "web1", "--confirm", "web1");
    assert.match(said, new RegExp(`${away.name}: it removes its disks when`));
    assert.match(await installed.plugin("disks", "--unowned"), new RegExp(`<removing> .* ${away.name} `));
    await powerOn(away);
    await waitFor(async () => !(await installed.plugin("disks")).includes("100"), 90_000, "the last disks to go");
    for (const host of lab.hosts)
      assert.doesNotMatch(await host.output("sh", ["-c", "zfs list -H -t all; ls /srv/btrfs"]), /vm-100/);
    assert.equal(await installed.kubectl(["get", "guests,haresources,replicationjobs", "-o", "name"]), "");

    // Its name is free again.
    await installed.applyExamples((object) =>
      ["Guest", "HAGroup", "HAResource"].includes(object.kind) ? object : undefined,
    );
    await installed.untilRunning("web1", 180_000);
  });
});
