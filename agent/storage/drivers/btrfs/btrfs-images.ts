/**
 * Caches unpacked archives as subvolumes `image-KEY`, from which new container file systems are snapshotted. An image
 * is kept while a volume on this host was created from it.
 */
import { KeyedMutex } from "../../../runtime/index.ts";
import type { NewVolume } from "../driver.ts";
import { type FileSystem, fillFileSystem } from "../file-system.ts";
import { imageKey } from "../image-key.ts";
import type { BtrfsCli } from "./btrfs-cli.ts";
import { type BtrfsVolume, STAGING, volumesIn } from "./btrfs-volume.ts";

/** A lock for each storage, so that an image is not removed between its creation and its first snapshot. */
const mutex = new KeyedMutex();

/** Creates the writable subvolume (`live`) of a new container volume. */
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
  await mutex.run(storage, async () => {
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

/** Removes cached images that no volume refers to. Call it after destroying a volume. */
export function removeUnusedImages(btrfs: BtrfsCli, storage: string): Promise<void> {
  return mutex.run(storage, () => removeUnused(btrfs, storage));
}

/** Removes unreferenced images. Btrfs snapshots do not depend on their origin, so an early removal is harmless. */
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
