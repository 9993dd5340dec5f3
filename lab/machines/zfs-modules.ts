import { cpSync, existsSync, mkdtempSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { cacheFolder, type Progress } from "../../tools/index.ts";
import { bootstrapDebian } from "../index.ts";

/** The component of Debian's archive that has ZFS. */
export const CONTRIB = ["contrib"];

/**
 * The folder with the modules of ZFS for a kernel. Debian ships only their source, and builds them when it is
 * installed. That takes four minutes, once for each kernel. The caller holds the lock of the machines' cache.
 * @param version as `uname -r` says it
 */
export async function ensureZfsModules(version: string, progress: Progress): Promise<string> {
  const folder = join(cacheFolder("machines"), `zfs-${version}`);
  if (existsSync(folder)) return folder;
  progress(`building ZFS for Linux ${version}, once`);
  const work = mkdtempSync(`${folder}.building-`);
  try {
    await bootstrapDebian(join(work, "root"), [`linux-headers-${version}`, "zfs-dkms"], CONTRIB);
    cpSync(join(work, "root/lib/modules", version, "updates/dkms"), join(work, "out"), { recursive: true });
    renameSync(join(work, "out"), folder);
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
  return folder;
}
