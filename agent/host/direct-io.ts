import { constants, open, statfs } from "node:fs/promises";
import { FILE_SYSTEM_TYPES } from "./file-system-use.ts";
import type { Host } from "./host.ts";

/**
 * File systems unfit for O_DIRECT. If a guest modifies a buffer while it is being written, they store a wrong checksum.
 * On ZFS, O_DIRECT also bypasses the ARC.
 */
const UNSAFE = [FILE_SYSTEM_TYPES.btrfs, FILE_SYSTEM_TYPES.zfs];

/** Whether a disk can be opened with O_DIRECT, and is not a file on btrfs or ZFS (see `UNSAFE`). */
export async function suitsDirectIo(host: Host, disk: string): Promise<boolean> {
  const path = host.path(disk);
  if (UNSAFE.includes((await statfs(path)).type)) return false;
  try {
    await (await open(path, constants.O_RDONLY | constants.O_DIRECT)).close();
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EINVAL") return false;
    throw error;
  }
}
