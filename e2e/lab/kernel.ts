import {
  copyFileSync,
  cpSync,
  globSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { basename, join } from "node:path";
import { QuorateError } from "../../lib/errors.ts";
import { run } from "./run.ts";

/** The initrd's sources. Its init loads the drivers, mounts the first disk and boots from it. */
const INITRD = join(import.meta.dirname, "guest/initrd");

export interface KernelRecipe {
  /** A folder with `boot` and `lib/modules`, as in a package of the kernel. */
  unpacked: string;
  /** The modules to load in the initrd: the root disk's drivers, and any that the root does not load itself. */
  modules: readonly string[];
  /** Where the images are written. */
  kernel: string;
  initrd: string;
}

/**
 * Makes the two files with which QEMU boots a Debian kernel directly.
 * @param work an empty folder
 * @throws QuorateError NoKernel
 */
export async function buildKernel(work: string, recipe: KernelRecipe): Promise<void> {
  const { unpacked } = recipe;
  const [compressed = ""] = globSync(join(unpacked, "boot/vmlinuz-*"));
  await unpackKernel(readFileSync(compressed), work, recipe.kernel);

  const initrd = join(work, "initrd");
  for (const folder of ["bin", "dev", "proc", "sys", "root", "modules"])
    mkdirSync(join(initrd, folder), { recursive: true });
  copyFileSync("/usr/bin/busybox", join(initrd, "bin/busybox"));
  symlinkSync("busybox", join(initrd, "bin/sh"));
  cpSync(INITRD, initrd, { recursive: true });
  const modules = await modulesInOrder(unpacked, recipe.modules);
  for (const module of modules) copyFileSync(module, join(initrd, "modules", basename(module)));
  writeFileSync(join(initrd, "modules/list"), modules.map((module) => `${basename(module)}\n`).join(""));
  // Not compressed: an emulated processor unpacks slowly.
  const names = [".", ...globSync("**", { cwd: initrd })].join("\n");
  await run(["cpio", "--create", "--format=newc", "--quiet", `--file=${recipe.initrd}`], {
    cwd: initrd,
    input: names,
  });
}

/**
 * Unpacks a kernel of this machine's Debian into a new folder in `work`, and returns that.
 * @param debianPackage depends on the newest kernel, such as linux-image-amd64
 * @param apt options that select another Debian
 * @throws QuorateError NoKernel
 */
export async function fetchKernel(debianPackage: string, work: string, apt: readonly string[] = []): Promise<string> {
  const target = join(work, "kernel");
  const { stdout } = await run(["apt-cache", ...apt, "depends", "--important", debianPackage]);
  const version = /Depends: (linux-image-\S+)/.exec(stdout)?.[1];
  if (version === undefined) {
    throw new QuorateError("NoKernel", `apt knows no package ${debianPackage}; run: apt-get update`);
  }
  await run(["apt-get", ...apt, "download", "--quiet", version], { cwd: work, timeoutMs: 300_000 });
  const [archive = ""] = globSync(join(work, "*.deb"));
  await run(["dpkg-deb", "--extract", archive, target], { timeoutMs: 600_000 });
  return target;
}

/** Decompression programs, by magic number. */
const UNPACKERS: Record<number, string> = { 35736600: "lz4", 4248271448: "xz", 682962941: "zstd" };

/**
 * Writes the ELF image inside a bzImage to a file: QEMU starts it directly, and no emulated processor has to unpack it.
 * Offsets are those of the Linux/x86 boot protocol.
 */
async function unpackKernel(image: Buffer, work: string, target: string): Promise<void> {
  const start = (image.readUInt8(0x1f1) + 1) * 512 + image.readUInt32LE(0x248);
  const payload = image.subarray(start, start + image.readUInt32LE(0x24c));
  const unpacker = UNPACKERS[payload.readUInt32BE(0)];
  if (unpacker === undefined) {
    throw new QuorateError("NoKernel", `the compression of the kernel is not known`);
  }
  const compressed = join(work, "vmlinux.compressed");
  // The payload ends in its unpacked size (4 bytes), which is no part of the stream.
  writeFileSync(compressed, payload.subarray(0, -4));
  await run([unpacker, "-d", "-c", compressed], { timeoutMs: 60_000, outputFile: target });
}

/**
 * Files of the modules and of what they depend on, in the order in which to load them.
 * @param unpacked as in a `KernelRecipe`
 */
export async function modulesInOrder(unpacked: string, names: readonly string[]): Promise<string[]> {
  const [version = ""] = readdirSync(join(unpacked, "lib/modules"));
  await run(["depmod", "--basedir", unpacked, version], { timeoutMs: 600_000 });
  const files: string[] = [];
  for (const module of names) {
    const { stdout } = await run([
      "modprobe",
      "--dirname",
      unpacked,
      "--set-version",
      version,
      "--show-depends",
      module,
    ]);
    files.push(...[...stdout.matchAll(/^insmod (\S+)/gm)].map((match) => match[1] ?? ""));
  }
  return [...new Set(files)];
}
