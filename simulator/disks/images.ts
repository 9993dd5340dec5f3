/**
 * Simulated disk image files, such as a downloaded backup. Each holds only a reference to its content, and its size.
 */
import { QuorateError } from "../../lib/errors.ts";
import type { Disk } from "../host/disk.ts";
import type { PoolSnapshot } from "./pool.ts";
import type { PoolAccess } from "./pool-access.ts";

type Image = Pick<PoolSnapshot, "content" | "sizeBytes">;

export function writeImage({ pool, files }: PoolAccess, path: string, { content, sizeBytes }: Image): void {
  files.write(path, `${pool.world.images.push(content) - 1} ${sizeBytes}`);
}

/** Reads a simulated disk image file on the pool's host. @throws QuorateError ImageMissing */
export function readImage({ pool, files }: PoolAccess, path: string): Image {
  const file = files.read(path);
  if (file === undefined) throw new QuorateError("ImageMissing", `${path} is not on ${pool.node}`);
  return parseImage(file, pool.world.images);
}

export function parseImage(file: Buffer, images: readonly Image["content"][]): Image {
  const [index = 0, sizeBytes = 0] = file.toString().split(" ").map(Number);
  return { content: images[index], sizeBytes };
}

export function imageBytes(files: Disk, path: string): number {
  const file = files.read(path);
  return file === undefined ? 0 : parseImage(file, []).sizeBytes;
}
