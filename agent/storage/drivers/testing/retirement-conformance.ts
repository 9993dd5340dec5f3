import assert from "node:assert/strict";
import { once } from "node:events";
import { it } from "node:test";
import type { GuestVolume, StorageDriver } from "../index.ts";
import { carry, job, MIB, made, read, type StoragesUnderTest, snapshot, suite } from "./conformance.ts";

/** Contract tests of `retire`, for all drivers with recovery points, even without snapshots. */
export const retirementConformance = suite("retired volumes of a storage", retirement);

function retirement(on: () => StoragesUnderTest): void {
  /** Retires the volume twice, then checks and destroys the single resulting recovery point. */
  const retire = async (driver: StorageDriver, root: GuestVolume, copiedTo?: string) => {
    const kept = driver.recoveryPoints ?? assert.fail("it has none");
    const recoveryPointsOf = async () => (await kept.list()).filter(({ volume }) => volume.vmid === root.vmid);
    for (const wallMs of [0, 5000]) await kept.retire(root, wallMs, copiedTo);
    assert.equal((await driver.inspect([root]))[0]?.exists, false);
    const [{ name, cause, successor, guest, bytes, hasForeignData } = assert.fail("none"), ...more] =
      await recoveryPointsOf();
    assert.deepEqual([cause, successor, guest, hasForeignData, more], ["Moved", copiedTo, root.guest, false, []]);
    assert.ok(bytes > 0 && bytes < MIB, `${bytes} bytes`);
    assert.equal(await read(on().host, (await kept.open(name)).path, 5), "first");
    await kept.destroy(name);
    assert.deepEqual(await recoveryPointsOf(), []);
  };

  it("turns a disk and its copy into one recovery point each, despite holds on their snapshots", async () => {
    const { here, there } = on();
    const { root } = await made(on(), 151);
    if (here.replication !== undefined) {
      const to = await snapshot(here, root, 1);
      await here.replication.hold(root, job(151), [to.name]);
      await carry(on(), root, { to });
      await retire(there, root);
    }
    await retire(here, root, "4711");
  });

  it("keeps two disks that are retired in one second", async () => {
    const { here } = on();
    for (const _ of [1, 2]) await here.recoveryPoints?.retire((await made(on(), 152)).root, 0);
    const kept = (await here.recoveryPoints?.list())?.filter(({ volume }) => volume.vmid === 152);
    assert.deepEqual(kept?.map(({ keptAt }) => keptAt).sort(), [0, 1000]);
  });

  it("retires a disk that a confined machine has closed, but still has mounted", async (t) => {
    const { here, host } = on();
    const { root, path } = await made(on(), 153);
    // Zvols and Directory volumes have no mount of their own.
    if (path.startsWith("/dev/") || here.type === "Directory") return retire(here, root);
    // Leave only the disk mounted in the machine's namespace, because a test host does not propagate unmounts.
    const view = `mounts=$(findmnt -rno TARGET -t zfs,fuse.zfs,btrfs | grep ^/run/ | sort -r); touch /run/bound; mount --bind $0 /run/bound
umount -l $mounts; mount -m -t tmpfs tmpfs $(echo "$mounts" | grep -Fx -e /run/pool -e /run/here)
mkdir -p $(dirname $0); touch $0; mount --move /run/bound $0; echo; read _`;
    const machine = host.spawn("unshare", ["--mount", "sh", "-ec", view, path], { stdio: "pipe" });
    t.after(() => void machine.stdin?.end());
    await once(machine.stdout ?? assert.fail(), "readable");
    assert.notEqual(machine.stdout?.read(), null, "the view was not made");
    await retire(here, root);
  });
}
