/**
 * Unpacked archives, of which new file systems are snapshots. Each is a subvolume `image-KEY`, and stays while a volume
 * of this host is from it.
 */
import { KeyedMutex } from "../../runtime/index.ts";
import type { NewVolume } from "../driver.ts";
import { type FileSystem, fillFileSystem } from "../file-system.ts";
import { imageKey } from "../image-key.ts";
import type { BtrfsCli } from "./btrfs-cli.ts";
import { type BtrfsVolume, STAGING, volumesIn } from "./btrfs-volume.ts";

/** By storage: no image is removed between its making and its first snapshot. */
const turns = new KeyedMutex();

/** Gives a volume its first `live`. */
export async function makeFileSystem(
  btrfs: BtrfsCli,
  storage: string,
  volume: BtrfsVolume,
  { sizeBytes, image, mayClone, fileSystem }: NewVolume & { readonly fileSystem: FileSystem },
): Promise<void> {
  const { host } = btrfs;
  const fill = async (path: string) => {
    await btrfs.create(path);
    await btrfs.raiseQuota(path, sizeBytes);
    await fillFileSystem(host, path, fileSystem, image);
  };
  if (!mayClone || image === undefined) return volume.replaceLive(fill);
  const name = `image-${(await imageKey(host, { image, sizeBytes, fileSystem })).key}`;
  const base = `${storage}/${STAGING}/${name}`;
  await turns.run(storage, async () => {
    await volume.change((record) => ({ ...record, image: name }));
    await volume.replaceLive(async (path) => {
      if (!(await host.folders.isThere(base))) {
        await removeUnused(btrfs, storage);
        await fill(`${path}.image`);
        await host.folders.rename(`${path}.image`, base);
      }
      await btrfs.snapshot(base, path, "Writable");
      await btrfs.raiseQuota(path, sizeBytes);
    });
  });
}

/** Call it after a volume was destroyed. */
export function removeUnusedImages(btrfs: BtrfsCli, storage: string): Promise<void> {
  return turns.run(storage, () => removeUnused(btrfs, storage));
}

/** No volume depends on its image, so one that goes too early costs only time. */
async function removeUnused(btrfs: BtrfsCli, storage: string): Promise<void> {
  const { host } = btrfs;
  const images = (await host.folders.list(`${storage}/${STAGING}`)).filter((name) => /^image-[0-9a-f]{16}$/.test(name));
  if (images.length === 0) return;
  const records = await Promise.all(
    (await volumesIn(btrfs, storage)).map(({ recordFile }) => host.readFile(recordFile)),
  );
  for (const name of images)
    if (!records.some((record) => record?.includes(`"${name}"`))) await btrfs.destroy(`${storage}/${STAGING}/${name}`);
}
