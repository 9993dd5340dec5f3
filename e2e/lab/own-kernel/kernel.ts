import { createHash } from "node:crypto";
import { cpSync, existsSync, readdirSync, readFileSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { cacheFolder, type Progress, withLock } from "../../tools/index.ts";
import { bootstrapDebian, CONTRIB, SUITES } from "../debian-root.ts";
import { run } from "../run.ts";

const RECIPE = join(import.meta.dirname, "recipe");
/** Without a kernel's headers, the installation of zfs-dkms only unpacks its source. */
const PACKAGES = [
  ...["linux-source-6.12", "zfs-dkms"],
  ...["gcc", "libc6-dev", "make", "bc", "bison", "flex", "libelf-dev", "xz-utils", "kmod"],
];

/**
 * A folder with the program `linux` and its `lib/modules`, including ZFS. Debian's own build of User-mode Linux cannot
 * load ZFS: it has no headers, and the archive rarely has the source of the same version.
 */
export async function ensureOwnKernel(progress: Progress): Promise<string> {
  const hash = createHash("sha256");
  for (const name of readdirSync(RECIPE).sort()) hash.update(readFileSync(join(RECIPE, name)));
  const folder = join(cacheFolder("lab-kernels"), hash.digest("hex").slice(0, 12));
  const onWait = (holder: number) => progress(`process ${holder} builds the hosts' kernel; waiting for it`);
  await withLock(`${folder}.lock`, onWait, async () => {
    if (existsSync(folder)) return;
    progress("building Debian's Linux and OpenZFS for the hosts, once; it takes about 20 minutes on two cores");
    const root = `${folder}.building`;
    rmSync(root, { recursive: true, force: true });
    await bootstrapDebian(root, PACKAGES, CONTRIB, { suite: SUITES[13] });
    cpSync(RECIPE, join(root, "recipe"), { recursive: true });
    await run(["chroot", root, "env", "-i", "PATH=/usr/sbin:/usr/bin", "/recipe/make-kernel"], {
      timeoutMs: 7_200_000,
    });
    renameSync(join(root, "out"), folder);
    rmSync(root, { recursive: true });
  });
  return folder;
}
