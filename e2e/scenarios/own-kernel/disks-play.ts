/** Runs on a host with its own kernel: on each kind of storage, exports a snapshot, removes a volume, restores one. */
import assert from "node:assert/strict";
import { PassThrough } from "node:stream";
import { pino } from "pino";
import { localHost, reportsHoles } from "../../../agent/host/index.ts";
import { GuestLocks } from "../../../agent/runtime/index.ts";
import { ownerId, replaceDiskFile, snapshotName } from "../../../agent/storage/drivers/index.ts";
import { openStorage } from "../../../agent/storage/drivers/testing/open-storage.ts";
import { DiskExports } from "../../../agent/storage/exports/index.ts";
import type { Guest } from "../../../crds/index.ts";
import { systemClock as clock } from "../../../lib/clock.ts";
import { ImageFile } from "../../../plugin/export-disk/image-file.ts";

const STORAGES = [
  { name: "files", type: "ZFS", dataset: "files" },
  { name: "zvols", type: "ZFS", dataset: "zvols", volumeFormat: "Block" },
  { name: "trees", type: "Btrfs", path: "/srv/btrfs" },
] as const;

const host = localHost();
const sh = (script: string) => host.run("sh", ["-ec", script], { timeoutMs: 120_000 });
const guest = { metadata: { name: "web1" }, status: { vmid: 100 } } as Guest;
const [root, data] = [
  { vmid: 100, volume: "root" },
  { vmid: 100, volume: "data" },
];
const owner = ownerId(100, "user");
const version = snapshotName(owner, clock.wallMs(), new Set());

for (const storage of STORAGES) {
  const driver = openStorage(host, storage);
  for (const id of [root, data]) await driver.ensureVolume(id, { sizeBytes: 32 * 2 ** 20 });
  const { path } = await driver.activate(root);
  const write = `for at in 3 5000; do dd if=/dev/urandom of=${path} bs=4k count=2 seek=$at conv=notrunc,fsync; done`;
  await sh(`${write}; cat ${path} >/run/expected`);
  await driver.replication?.snapshot([root, data], version, owner);
  for (const id of [root, data]) await driver.replication?.hold(id, owner, [version]);
  await sh(write);
  // A killed agent leaves this behind, and on ZFS it would block the removal.
  await driver.snapshots?.open(data, version, "export");

  const status = { snapshotName: version, volumes: [{ name: "root", storageName: storage.name }] };
  const exports = new DiskExports({
    ...{ host, node: "n1", namespace: "lab", log: pino(), locks: new GuestLocks(clock) },
    client: { get: async () => ({ status }) as never },
    storages: { of: () => driver },
  });
  const tunnel = new PassThrough();
  await using file = await ImageFile.create("/run/exported");
  const [{ dataBytes }] = await Promise.all([
    file.receive(tunnel, "raw", () => {}),
    exports.send({ guest, volume: "root", snapshotName: "first" }, tunnel, new AbortController().signal),
  ]);
  await sh("cmp /run/expected /run/exported; rm /run/exported");

  await driver.destroy?.(data);
  await driver.recoveryPoints?.retire(root, clock.wallMs());
  const [point] = (await driver.recoveryPoints?.list()) ?? [];
  assert.equal(point?.cause, "Moved");
  await driver.recoveryPoints?.destroy(point.name);
  assert.doesNotMatch((await sh("zfs list -t all; btrfs subvolume list /srv/btrfs")).stdout, /vm-100/);
  process.stdout.write(`exported ${dataBytes} bytes from ${storage.name}\n`);
}

// Without compression, ZFS allocates the zeros that are copied from a file that it has not synced yet.
await sh("zfs set compression=off files");
await sh("cd /sys/module/zfs/parameters; echo 0 | tee zfs_dmu_offset_next_sync zfs_bclone_enabled");
const driver = openStorage(host, STORAGES[0]);
const { path: disk } = await driver.ensureVolume(root, { sizeBytes: 32 * 2 ** 20 });
const { path: source } = await driver.ensureVolume(data, { sizeBytes: 32 * 2 ** 20 });
for (const isSynced of [false, true]) {
  await sh(`zpool sync; dd if=/dev/urandom of=${source} bs=4k count=1 conv=notrunc; ${isSynced ? "zpool sync" : ""}`);
  if (isSynced) assert.ok(await reportsHoles(host, source, 60_000));
  await replaceDiskFile(host, disk, source);
  const { stdout } = await sh(`cmp ${source} ${disk}; zpool sync; du -k ${disk}`);
  assert.ok(Number.parseInt(stdout, 10) < 1024, stdout);
}
process.exit();
