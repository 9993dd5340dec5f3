import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { cacheFolder, type Progress } from "../../tools/index.ts";
import { bootstrapDebian, CONTRIB } from "../index.ts";

/** Debian 13, which has OpenZFS 2.3. */
export const SUITE = "trixie";
/** Debian's kernel for real hosts. The one for virtual machines has no drivers for watchdogs. */
export const KERNEL = "linux-image-amd64";
const PACKAGES = [KERNEL, "linux-headers-amd64", "zfs-dkms"];

/**
 * A folder with `boot` and `lib/modules` of a kernel with ZFS. Debian ships only the source of ZFS, and builds it at
 * installation, which takes minutes. The caller holds the lock of the machines' cache.
 */
export async function ensureZfsKernel(progress: Progress): Promise<string> {
  const folder = join(cacheFolder("machines"), `kernel-${SUITE}`);
  if (existsSync(folder)) return folder;
  progress(`building ZFS for the kernel of Debian ${SUITE}, once; it takes about 20 minutes on two cores`);
  const work = mkdtempSync(`${folder}.building-`);
  try {
    const [root, out] = [join(work, "root"), join(work, "out")];
    await bootstrapDebian(root, PACKAGES, CONTRIB, { suite: SUITE, env: { INITRD: "No" } });
    mkdirSync(join(out, "lib"), { recursive: true });
    for (const part of ["boot", "lib/modules"]) renameSync(join(root, part), join(out, part));
    renameSync(out, folder);
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
  return folder;
}
