import type { PoolSpace } from "../../../../controllers/relay/index.ts";
import { DISK_FILE } from "../disk-file.ts";
import type { RecoveryPointStorage } from "../recovery-points.ts";
import { type DiskFile, folderSpace } from "../space.ts";
import type { BtrfsCli } from "./btrfs-cli.ts";
import { volumesIn } from "./btrfs-volume.ts";

/**
 * `StorageDriver.space`, without the size of snapshots. `btrfs filesystem du` could measure that, but it maps each
 * extent of each snapshot, which takes minutes and can stall a guest's writes.
 */
export async function btrfsSpace(btrfs: BtrfsCli, path: string, points: RecoveryPointStorage): Promise<PoolSpace> {
  await btrfs.requireFileSystem(path);
  const [disks, fileSystems] = [[], []] as [DiskFile[], PoolSpace["volumes"][number][]];
  for (const volume of await volumesIn(btrfs, path)) {
    const record = await volume.read().catch(() => undefined);
    if (record === undefined) continue;
    const isCopy = record.replicaOf !== undefined;
    const newest = record.versions.at(-1);
    const subvolume = isCopy && newest !== undefined ? volume.version(newest.name) : volume.live;
    const { vmid } = volume.id;
    if (!record.isFileSystem) disks.push({ vmid, isCopy, file: `${subvolume}/${DISK_FILE}` });
    const bytes = record.isFileSystem && (await btrfs.quotaUsed(subvolume));
    if (bytes) fileSystems.push({ vmid, isCopy, bytes });
  }
  const space = await folderSpace(btrfs.host, path, disks);
  const recoveryPoints = (await points.list()).reduce((sum, { bytes }) => sum + bytes, 0);
  return { ...space, volumes: [...space.volumes, ...fileSystems], recoveryPoints };
}
