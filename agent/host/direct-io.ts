import { constants, open, statfs } from "node:fs/promises";
import type { Host } from "./host.ts";

/** Types of statfs(2). Both checksum a buffer that the guest may still change during a direct write, and ZFS bypasses its cache. */
const BTRFS = 0x9123683e;
const ZFS = 0x2fc12fc1;

/** Whether O_DIRECT works on this file and is safe there. */
export async function suitsDirectIo(host: Host, disk: string): Promise<boolean> {
  const path = host.path(disk);
  if ([BTRFS, ZFS].includes((await statfs(path)).type)) return false;
  try {
    await (await open(path, constants.O_RDONLY | constants.O_DIRECT)).close();
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EINVAL") return false;
    throw error;
  }
}
