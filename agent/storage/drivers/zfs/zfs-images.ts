/** Caches images as datasets `image-KEY`, from which new volumes are cloned. An image is kept while it has clones. */
import { dirname } from "node:path";
import { classify } from "../../../../lib/errors.ts";
import { KeyedMutex } from "../../../runtime/index.ts";
import { ensureDiskFile, requireFit } from "../disk-file.ts";
import type { NewVolume } from "../driver.ts";
import { imageKey } from "../image-key.ts";
import { AUTO_SNAPSHOT_PROPERTY, asOptions, type Settings } from "./zfs-cli.ts";
import { makeFileSystem } from "./zfs-file-system.ts";
import { fillZvol, ZVOL_BLOCK_BYTES } from "./zfs-formats.ts";
import type { ZfsParts } from "./zfs-parts.ts";

/** The name of an image's snapshot. It is taken last, so its presence shows that the image is complete. */
const SNAPSHOT = "whole";
const NO_AUTO_SNAPSHOTS = asOptions({ [AUTO_SNAPSHOT_PROPERTY]: "false" });

/** A lock for each storage, so that an image is not removed between its creation and its first clone. */
const mutex = new KeyedMutex();

/** Clones the dataset from a cached image, which is created if needed. A new disk initially has the image's size. */
export async function cloneImage(
  parts: ZfsParts,
  dataset: string,
  { image, sizeBytes, fileSystem }: NewVolume & { readonly image: string },
  marks: Settings,
): Promise<void> {
  const { host, zfs } = parts;
  const format = parts.formatOf(undefined, fileSystem !== undefined);
  if (fileSystem === undefined) await requireFit(host, dataset, sizeBytes, image);
  const { key, bytes } = await imageKey(host, { image, sizeBytes, fileSystem });
  const base = `${parts.dataset}/image-${key}`;
  await mutex.run(parts.dataset, async () => {
    if ((await zfs.own(`${base}@${SNAPSHOT}`)) === undefined) {
      await removeUnused(parts);
      if (fileSystem === undefined) await makeImage(parts, base, image, bytes);
      else await makeFileSystem(parts, base, { image, sizeBytes, fileSystem }, NO_AUTO_SNAPSHOTS);
      await zfs.change("snapshot", `${base}@${SNAPSHOT}`);
    }
    await zfs.change(
      "clone",
      ...asOptions({ ...format.inUse, ...(format.type === "filesystem" && { atime: "off" }), ...marks }),
      `${base}@${SNAPSHOT}`,
      dataset,
    );
  });
}

/** Removes cached images that have no clones. Call it after destroying a volume. */
export function removeUnusedImages(parts: ZfsParts): Promise<void> {
  return mutex.run(parts.dataset, () => removeUnused(parts));
}

async function makeImage({ host, zfs, format }: ZfsParts, base: string, image: string, bytes: number): Promise<void> {
  const upTo = (block: number) => Math.max(1, Math.ceil(bytes / block)) * block;
  const isZvol = format.type === "volume";
  const shape = isZvol ? ["-s", "-b", String(ZVOL_BLOCK_BYTES), "-V", String(upTo(ZVOL_BLOCK_BYTES))] : [];
  await zfs.change("create", ...shape, ...NO_AUTO_SNAPSHOTS, base);
  const own = async () => (await zfs.own(base)) ?? new Map();
  const path = await format.open(base, await own(), "Writable");
  if (isZvol) await fillZvol(host, base, image);
  else await ensureDiskFile(host, dirname(path), { sizeBytes: upTo(512), image });
  await format.close(base, await own());
}

/** Destroys unused images. Without -R, ZFS itself protects an image that still has a clone. */
async function removeUnused({ zfs, dataset }: ZfsParts): Promise<void> {
  const images = [...(await zfs.datasets(dataset, 1))].filter((name) =>
    /^\/image-[0-9a-f]{16}$/.test(name.slice(dataset.length)),
  );
  if (images.length === 0) return;
  const used = new Set([...(await zfs.origins(dataset)).values()].map((origin) => origin.split("@")[0]));
  for (const image of images.filter((name) => !used.has(name)))
    await zfs.change("destroy", "-r", image).catch((error: unknown) => {
      if (classify(error).reason !== "Locked") throw error;
    });
}
