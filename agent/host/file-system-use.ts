import { access, constants, statfs } from "node:fs/promises";
import type { Host } from "./host.ts";

/** Types of statfs(2). */
export const FILE_SYSTEM_TYPES = { btrfs: 0x9123683e, zfs: 0x2fc12fc1 };

export interface FileSystemUse {
  readonly type: number;
  readonly bytes: number;
  readonly freeBytes: number;
  readonly isWritable: boolean;
}

/**
 * The file system of a path, without starting a process. Not for a path that may be on a share: a call on one that
 * hangs never returns.
 * @returns undefined if there is no such path
 */
export async function fileSystemUse(host: Host, hostPath: string): Promise<FileSystemUse | undefined> {
  const path = host.path(hostPath);
  try {
    const { type, bsize, blocks, bavail } = await statfs(path);
    const isWritable = await access(path, constants.W_OK).then(
      () => true,
      () => false,
    );
    return { type, bytes: blocks * bsize, freeBytes: bavail * bsize, isWritable };
  } catch (error) {
    if (["ENOENT", "ENOTDIR"].includes((error as NodeJS.ErrnoException).code ?? "")) return undefined;
    throw error;
  }
}
