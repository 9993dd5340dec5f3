/** One Debian machine under HA is changed while it serves HTTP. Each step builds on the previous one. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it, type TestContext } from "node:test";
import { findCondition, type Guest } from "../../crds/index.ts";
import { ensureDebianGuest, type Lab, labUp, run, waitFor, whyNoLab } from "../lab/index.ts";
import type { Installed } from "../lab/installed/index.ts";
import { HttpRecords, INSTALL_SERVER } from "./debian-records.ts";
import { beginMove, installLiveCluster, untilMoveEnds } from "./live-guest.ts";
import { explainFailures } from "./web1.ts";

const STEP_MS = 600_000;
const JOB = "web1.n2";
const BOOT_ID = "cat /proc/sys/kernel/random/boot_id";
const EXTRA = "/dev/disk/by-id/virtio-extra";
const SECOND_MAC = "02:00:00:00:00:02";

/**
 * The new card gets a network namespace of its own, so its packets reach the first card only through the host's bridge.
 */
const CONFIGURE_CARD = `card=$(ip -br link | grep ${SECOND_MAC} | cut -d' ' -f1)
ip netns add second
ip link set "$card" netns second up
ip -n second address add 198.51.100.2/24 dev "$card"
ip address add 198.51.100.1/24 dev eth0`;
const USE_DEVICES = `ip netns exec second ping -c1 -w60 198.51.100.1 >/dev/null
mount ${EXTRA} /mnt; cat /mnt/note; umount /mnt`;

let lab: Lab;
let installed: Installed;
let address: string;
let records: HttpRecords;
let boot: string;

async function asRoot(input: string): Promise<string> {
  const options = ["BatchMode=yes", "ConnectTimeout=60", "StrictHostKeyChecking=no", "UserKnownHostsFile=/dev/null"];
  const login = ["-F", "none", "-i", join(lab.shared, "key"), ...options.flatMap((option) => ["-o", option])];
  return (
    await lab.run("ssh", [...login, `ops@${address}`, "sudo sh -e"], { input, timeoutMs: STEP_MS })
  ).stdout.trim();
}

function until<T>(what: string, check: () => Promise<T>) {
  return waitFor(check, STEP_MS, what, { intervalMs: 2_000 });
}

function untilGuest(what: string, holds: (guest: Guest) => boolean) {
  return until(what, async () => holds(await installed.guest()));
}

function edit(...patch: object[]): Promise<string> {
  return installed.kubectl(["patch", "guest", "web1", "--type=json", "-p", JSON.stringify(patch)]);
}

const volumeOf = ({ status }: Guest, volume: string) => status?.volumes?.find(({ name }) => name === volume);
const needsNoRestart = (guest: Guest) => findCondition(guest, "RestartRequired")?.status !== "True";

async function createGuest(): Promise<void> {
  const key = join(lab.shared, "key");
  await run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key]);
  const metadata = { name: "web1" };
  const spec = {
    initialNodeName: "n1",
    resources: { memory: "512Mi" },
    machine: {
      hotPlug: "Enabled",
      agent: "Enabled",
      networks: [{ name: "lan", bridge: "br0" }],
      cloudInit: { user: "ops", sshKeys: [readFileSync(`${key}.pub`, "utf8").trim()] },
    },
    volumes: [{ name: "root", storageName: "tank", size: "1Gi", image: "debian-13" }],
  };
  const job = { guestName: "web1", targetNodeName: "n2", intervalSeconds: 30 };
  await installed.apply(
    { kind: "Guest", metadata, spec },
    { kind: "HAResource", metadata, spec: { failback: "Never" } },
    { kind: "ReplicationJob", metadata: { name: JOB }, spec: job },
  );
  const ipv4 = async () => (await installed.guest()).status?.addresses?.find((each) => each.includes("."));
  address = await until("its address", ipv4);
  await until("cloud-init", () => asRoot("test -e /run/cloud-init/result.json"));
}

/** No request has failed, the disk has each acknowledged record, and the guest has not rebooted. */
async function assertUndisturbed(t: TestContext): Promise<void> {
  await records.requireProgress();
  const { acknowledged } = records;
  const found = await records.countOnDisk();
  assert.ok(found >= acknowledged, `the records end at ${found} of ${acknowledged}`);
  assert.equal(await asRoot(BOOT_ID), boot);
  t.diagnostic(`${acknowledged} requests so far; the slowest took ${records.slowestMs} ms`);
}

describe("a Debian that serves HTTP", { skip: whyNoLab() ?? false }, () => {
  before(async () => {
    const debian = await ensureDebianGuest(console.log);
    lab = await labUp({ hosts: 3, name: "hot-changes", onReset: { reboot: false, delaySeconds: 0 } });
    installed = await installLiveCluster(lab);
    await installed.offerImage("debian-13", debian.disk);
    await createGuest();
    boot = await asRoot(`${INSTALL_SERVER}\n${BOOT_ID}`);
    records = new HttpRecords(lab, address);
    await until("the server", async () => (await records.countOnDisk()) === 0);
    records.start();
    await installed.replicate(JOB, STEP_MS);
  });
  explainFailures(() => installed, "guests,haresources,migrations,replicationjobs");
  after(async () => {
    records?.stop();
    await lab?.down();
  });

  it("gets a disk and a card", async (t) => {
    await edit(
      { op: "add", path: "/spec/volumes/-", value: { name: "extra", storageName: "tank", size: "32Mi" } },
      { op: "add", path: "/spec/machine/networks/-", value: { name: "second", bridge: "br0", macAddress: SECOND_MAC } },
    );
    await untilGuest("the hot-plug", (guest) => volumeOf(guest, "extra")?.unused === false && needsNoRestart(guest));
    await until("the devices", () => asRoot(`test -b ${EXTRA}; ip link | grep ${SECOND_MAC}`));
    await asRoot(`${CONFIGURE_CARD}\nmkfs.ext4 -q ${EXTRA}; mount ${EXTRA} /mnt; echo kept >/mnt/note; umount /mnt`);
    assert.equal(await asRoot(USE_DEVICES), "kept");
    await assertUndisturbed(t);
  });

  it("has its root moved from ZFS to btrfs", async (t) => {
    await edit({ op: "replace", path: "/spec/volumes/0/storageName", value: "trees" });
    await untilGuest(
      "the storage move",
      (guest) =>
        volumeOf(guest, "root")?.storageName === "trees" && findCondition(guest, "VolumesMoved")?.status === "True",
    );
    await assertUndisturbed(t);
  });

  it("migrates live with its new devices", async (t) => {
    const ended = await untilMoveEnds(
      installed,
      await beginMove(installed, { guestName: "web1", targetNodeName: "n2" }),
    );
    assert.equal(ended.status?.state, "Succeeded", findCondition(ended, "Succeeded")?.message);
    assert.equal(ended.status.mode, "Live");
    await installed.untilRunning("web1", STEP_MS, "n2");
    assert.equal(await asRoot(USE_DEVICES), "kept");
    await assertUndisturbed(t);
  });

  it("loses the extra disk", async (t) => {
    await edit({ op: "remove", path: "/spec/volumes/1" });
    await untilGuest("the removal", (guest) => volumeOf(guest, "extra")?.detached === true && needsNoRestart(guest));
    await until("the guest to lose the disk", () => asRoot(`test ! -e ${EXTRA}`));
    await assertUndisturbed(t);
  });

  it("has every replicated record after a power cut of its host", async (t) => {
    const replicated = records.acknowledged;
    await installed.replicate(JOB, STEP_MS);
    await records.requireProgress();
    records.stop();
    await lab.host("n2").cut();
    await installed.untilRunning("web1", STEP_MS, "n1");
    await until("the boot", () => asRoot("test -e /run/cloud-init/result.json"));
    const found = await until("the server", () => records.countOnDisk());
    t.diagnostic(`${found} of ${records.acknowledged} records; ${replicated} were written before the last run`);
    assert.ok(found >= replicated, `the records end at ${found} of ${replicated}`);
    assert.notEqual(await asRoot(BOOT_ID), boot);
    assert.equal(await asRoot(`test ! -e ${EXTRA}; ip -br link | grep -c ${SECOND_MAC}`), "1");
  });
});
