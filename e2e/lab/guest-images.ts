import { createHash } from "node:crypto";
import {
  appendFileSync,
  chmodSync,
  copyFileSync,
  cpSync,
  existsSync,
  globSync,
  mkdirSync,
  mkdtempDisposableSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { basename, join } from "node:path";
import { cacheFolder, type Progress, withLock } from "../tools/index.ts";
import { ensureGoProgram } from "./go-program.ts";
import { buildKernel, fetchKernel } from "./kernel.ts";
import { run } from "./run.ts";

/** Debian's small kernel for virtual machines: ext4 is built in, the virtio drivers are modules. */
const KERNEL = "linux-image-cloud-amd64";
const MODULES = ["virtio_pci", "virtio_blk", "virtio_net", "virtio_console", "button", "evdev"];
const ROOT_BYTES = 48 << 20;
const SOURCES = join(import.meta.dirname, "guest");

/** Names of the files in the folder that `ensureGuestImages` returns. */
export const GUEST_IMAGES = {
  kernel: "tiny-vmlinux",
  initrd: "tiny-initrd",
  root: "tiny.raw",
  rootWithAgent: "tiny-agent.raw",
} as const;

/**
 * The folder with the images of a tiny guest (see README.md for what it does), built once and kept in the cache.
 *
 * It boots with `-kernel tiny-vmlinux -initrd tiny-initrd -append console=ttyS0` and a copy of tiny.raw, of any size
 * from 48 MiB, as /dev/vda.
 */
export async function ensureGuestImages(progress: Progress): Promise<string> {
  const witness = await ensureGoProgram("witness", progress);
  const recipe = createHash("sha256")
    .update(JSON.stringify([KERNEL, MODULES, ROOT_BYTES]))
    .update(witness);
  for (const file of globSync("**", { cwd: SOURCES }).sort()) {
    const path = join(SOURCES, file);
    if (/init$|rc|inittab/.test(file)) recipe.update(file).update(readFileSync(path));
  }
  const folder = join(cacheFolder("lab-guests"), `tiny-${recipe.digest("hex").slice(0, 12)}`);
  if (existsSync(folder)) return folder;
  const onWait = (holder: number) => progress(`process ${holder} builds the guest images; waiting for it`);
  await withLock(`${cacheFolder("lab-guests")}/build.lock`, onWait, async () => {
    if (existsSync(folder)) return;
    progress("building the images of the tiny guest, once");
    const work = mkdtempSync(`${folder}.building-`);
    try {
      const out = join(work, "out");
      mkdirSync(out);
      await buildKernel(work, {
        unpacked: await fetchKernel(KERNEL, work),
        modules: MODULES,
        kernel: join(out, GUEST_IMAGES.kernel),
        initrd: join(out, GUEST_IMAGES.initrd),
      });
      await buildRoot(work, out, witness);
      renameSync(out, folder);
    } finally {
      rmSync(work, { recursive: true, force: true });
    }
  });
  return folder;
}

async function buildRoot(work: string, out: string, witness: string): Promise<void> {
  const root = join(work, "root");
  for (const folder of ["bin", "dev", "proc", "sys", "run", "tmp", "data", "sbin"]) {
    mkdirSync(join(root, folder), { recursive: true });
  }
  copyFileSync("/usr/bin/busybox", join(root, "bin/busybox"));
  copyFileSync(witness, join(root, "sbin/witness"));
  chmodSync(join(root, "sbin/witness"), 0o755);
  const { stdout } = await run(["/usr/bin/busybox", "--list"]);
  for (const applet of stdout.split("\n").filter((name) => /^[\w[-]+$/.test(name) && name !== "busybox")) {
    symlinkSync("busybox", join(root, "bin", applet));
  }
  for (const name of ["init", "poweroff", "reboot"]) symlinkSync("../bin/busybox", join(root, "sbin", name));
  cpSync(join(SOURCES, "root"), root, { recursive: true });
  writeFileSync(join(root, "data/ticks"), "0\n");
  await writeImage(root, join(out, GUEST_IMAGES.root));
  await addGuestAgent(join(work, "agent"), root);
  await writeImage(root, join(out, GUEST_IMAGES.rootWithAgent));
}

/** Debian's qemu-ga. This machine has its libraries, because QEMU needs them too. */
async function addGuestAgent(work: string, root: string): Promise<void> {
  mkdirSync(work);
  await run(["apt-get", "download", "--quiet", "qemu-guest-agent"], { cwd: work, timeoutMs: 300_000 });
  await run(["dpkg-deb", "--extract", ...globSync(join(work, "*.deb")), work]);
  await addProgram(join(work, "usr/sbin/qemu-ga"), root);
  writeFileSync(join(root, "etc/freeze-hook"), "#!/bin/sh\n", { mode: 0o755 });
  appendFileSync(join(root, "etc/inittab"), "::respawn:/sbin/qemu-ga -t /run -F/etc/freeze-hook -p /dev/vport*p1\n");
}

/** Copies a program and its shared libraries into a root file system. */
export async function addProgram(program: string, root: string): Promise<void> {
  copyFileSync(program, join(root, "sbin", basename(program)));
  for (const [library] of (await run(["ldd", program])).stdout.matchAll(/\/\S+/g))
    cpSync(realpathSync(library), join(root, library));
}

export async function writeImage(root: string, image: string): Promise<void> {
  writeFileSync(image, "");
  truncateSync(image, ROOT_BYTES);
  await run([
    "mke2fs",
    "-q",
    "-t",
    "ext4",
    "-b",
    "4096",
    "-m",
    "0",
    "-E",
    "lazy_itable_init=0,root_owner=0:0",
    "-d",
    root,
    image,
  ]);
}

/**
 * Writes the tiny guest's kernel in its compressed form, which UEFI and a TPM need, and a matching initrd.
 * @returns the names of both in the folder
 */
export async function writeCompressedKernel(folder: string): Promise<string[]> {
  using work = mkdtempDisposableSync(join(folder, "building-"));
  const [kernel, initrd] = ["uefi-vmlinuz", "uefi-initrd"] as const;
  const unpacked = await fetchKernel(KERNEL, work.path);
  const files = { kernel: join(work.path, "vmlinux"), initrd: join(folder, initrd) };
  await buildKernel(work.path, { unpacked, modules: [...MODULES, "efivarfs"], ...files });
  renameSync(globSync(join(unpacked, "boot/vmlinuz-*"))[0] ?? "", join(folder, kernel));
  return [kernel, initrd];
}
