import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { findCondition } from "../../../crds/index.ts";
import { whyNoLab } from "../../lab/index.ts";
import { STORE } from "../all-features.ts";
import { addUefiKernel, MOUNT_VARIABLES, VENDOR, writeNote } from "../uefi-guest.ts";
import { ownCluster, shell, until } from "./cluster.ts";
import { MACHINE, Machine, mixedMachine, uniqueName } from "./guests.ts";
import { newestBackup, restoreBackup, restoreSnapshot } from "./operations.ts";

/** TPM2_NV_DefineSpace. It prints the response code: 0, or 14c if the index exists. */
const DEFINE_INDEX = `(echo 80020000002d0000012a40000001000000094000000900000000000000000e01000001000b0002000200000008 |
xxd -r -p >&3; dd bs=99 count=1 status=none <&3 | xxd -p | cut -c18-20) 3<>/dev/tpm0`.replace("\n", " ");

describe("a machine on ZFS files, a zvol, btrfs and an encrypted dataset", { skip: whyNoLab() ?? false }, () => {
  const cluster = ownCluster();

  it("has two copies, which stay encrypted", async () => {
    const guest = await mixedMachine(cluster());
    await guest.undisturbedBy(() => guest.replicate());
    const dataset = `tank/secret/vm-${(await guest.get()).status?.vmid}-private`;
    for (const host of cluster().lab.hosts)
      assert.equal(await shell(host, `zfs get -H -o value encryptionroot ${dataset}`), dataset);
  });

  it("migrates live, there and back", async () => {
    const guest = await mixedMachine(cluster());
    for (const host of [await guest.target(), await guest.host()])
      await guest.undisturbedBy(() => guest.migrate(host, "--live", "--max-downtime=2s"));
  });

  it("moves a volume from a zvol to btrfs, to a file on ZFS, and back", async () => {
    const guest = await mixedMachine(cluster());
    await guest.undisturbedBy(async () => {
      for (const storage of ["trees", "tank", "blocks"]) {
        await cluster().quorate(`move-disk ${guest.name} records --to ${storage}`);
        assert.equal((await guest.get()).status?.volumes?.find(({ name }) => name === "records")?.storageName, storage);
      }
    });
  });

  it("returns to a snapshot", async () => restoreSnapshot(await mixedMachine(cluster())));

  it("passes drills, and is restored from an incremental backup", async () => {
    const guest = await mixedMachine(cluster());
    await guest.replicate();
    await cluster().quorate(`backup create ${guest.name} --store ${STORE}`);
    const drill = { guestName: guest.name, readiness: { type: "Console", text: "READY" }, schedule: "yearly" };
    for (const [name, source] of Object.entries({ copy: {}, backup: { backupStoreName: STORE } })) {
      await cluster().apply("FailoverTest", name, { ...drill, ...source });
      assert.match(await cluster().quorate(`drill ${name}`), /passed on/);
    }
    const twin = new Machine(cluster(), uniqueName("twin"));
    await restoreBackup(guest, twin);
    await twin.remove();
    const { status } = await newestBackup(guest);
    assert.ok(status.readBytes < status.diskBytes / 2, JSON.stringify(status));
  });

  it("migrates with UEFI and a TPM on zvols, confined", async () => {
    await addUefiKernel(cluster().lab.hosts);
    const machine = {
      ...MACHINE.machine,
      kernel: "uefi-vmlinuz",
      initrd: "uefi-initrd",
      firmware: "UEFI",
      tpm: "Enabled",
    };
    const volumes = ["root", "records"].map((name) => ({ name, storageName: "blocks", size: "64Mi" }));
    const guest = await new Machine(cluster(), "uefi").ensure(
      { initialNodeName: "n2", resources: { memory: "256Mi" }, machine, volumes },
      [],
    );
    const [source, target] = [await guest.host(), cluster().lab.host("n3")];
    // The firmware reads the console too.
    const untilBooted = (host) =>
      until("the boot", () => shell(host, "grep -q 'READY boot' /run/quorate/guests/lab.uefi/console.log"));
    await untilBooted(source);
    await guest.run(writeNote("kept"));
    assert.equal(await guest.run(DEFINE_INDEX), "000");
    await guest.undisturbedBy(() => guest.migrate(target, "--live", "--max-downtime=2s"));
    // Only a new start reads the state from the zvols.
    await cluster().quorate("restart uefi --wait");
    await untilBooted(target);
    assert.equal(await guest.run(`${MOUNT_VARIABLES}; tail -c +5 /tmp/vars/*-${VENDOR}`), "kept");
    assert.equal(await guest.run(DEFINE_INDEX), "14c");
    assert.equal(findCondition(await cluster().installed.node(target.name), "GuestsConfined")?.status, "True");
    await guest.remove();
    assert.equal(await shell(target, "find /dev -type b -path '/dev/quorate-*'"), "");
  });
});
