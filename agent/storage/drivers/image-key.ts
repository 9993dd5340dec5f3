import { createHash } from "node:crypto";
import type { Host } from "../../host/index.ts";
import { runOnFile } from "./disk-file.ts";
import type { NewVolume } from "./driver.ts";

/** An image's cache key and file size. New volumes with the same key can be cloned from the same cached image. */
export async function imageKey(
  host: Host,
  { image, sizeBytes, fileSystem }: NewVolume & { readonly image: string },
): Promise<{ key: string; bytes: number }> {
  // Include the inode and times in the key, because an image file may be replaced under the same name.
  const identity = (await runOnFile(host, "stat", ["-L", "-c", "%s %i %y %z"], image)) ?? "";
  // Containers share an unpacked image only if they have the same uid/gid map, which determines the files' owners, and
  // the same volume size, because the files may not fit a smaller volume.
  const shape =
    fileSystem === undefined
      ? ""
      : JSON.stringify([fileSystem.idMap, sizeBytes, ...(fileSystem.root ? [fileSystem.root] : [])]);
  const key = createHash("sha256").update(`${image} ${identity}${shape}`).digest("hex").slice(0, 16);
  return { key, bytes: Number.parseInt(identity, 10) };
}
