import { createHash } from "node:crypto";
import {
  closeSync,
  copyFileSync,
  cpSync,
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
  writeSync,
} from "node:fs";
import { join } from "node:path";
import { cacheFolder, type Progress, withLock } from "../tools/index.ts";
import { bootstrapDebian } from "./debian-root.ts";
import { ensureHostPackages } from "./packages.ts";
import { type RunOptions, run } from "./run.ts";

const SUITE = "trixie";
const SOURCES = join(import.meta.dirname, "debian-guest");
const PACKAGES = [
  ...["linux-image-cloud-amd64", "initramfs-tools", "zstd", "systemd-sysv", "udev", "dbus", "login", "libpam-systemd"],
  ...["grub-pc-bin", "grub-efi-amd64-signed", "shim-signed", "xorriso", "mtools"],
  ...["cloud-init", "cloud-guest-utils", "fdisk", "e2fsprogs", "openssh-server", "sudo", "qemu-guest-agent"],
  ...["iproute2", "iputils-ping", "procps", "less", "tpm2-tools"],
];

const SECTOR = 512;
/** First sector and length of each partition. The root comes last, so that it can grow. */
const BIOS_BOOT = { start: 2048, size: 2048, type: "21686148-6449-6E6F-744E-656564454649" };
const ESP = { start: 4096, size: 32_768, type: "uefi" };
const ROOT = { start: 36_864, size: 2_000_000, type: "linux" };
const DISK_BYTES = 2 ** 30;

/** Paths on this machine. */
export interface DebianGuest {
  /**
   * A qcow2 like Debian's cloud images: GRUB for BIOS and for UEFI with Secure Boot, systemd, cloud-init, sshd, the
   * guest agent.
   */
  readonly disk: string;
  /** An ISO that prints BOOTED-FROM-CD on the console, and then has a shell there. */
  readonly cd: string;
}

/** Builds the images from Debian's packages, once, and keeps them in the cache. @throws QuorateError `environment` */
export async function ensureDebianGuest(progress: Progress): Promise<DebianGuest> {
  const recipe = createHash("sha256").update(JSON.stringify([SUITE, PACKAGES, BIOS_BOOT, ESP, ROOT]));
  for (const file of globSync("**", { cwd: SOURCES }).sort()) {
    if (statSync(join(SOURCES, file)).isFile()) recipe.update(file).update(readFileSync(join(SOURCES, file)));
  }
  const folder = join(cacheFolder("lab-guests"), `debian-${recipe.digest("hex").slice(0, 12)}`);
  const onWait = (holder: number) => progress(`process ${holder} builds the guests' Debian; waiting for it`);
  await withLock(`${cacheFolder("lab-guests")}/debian.lock`, onWait, async () => {
    if (existsSync(folder)) return;
    await ensureHostPackages(progress, ["fdisk"]);
    progress(`building a disk image of Debian 13 (${SUITE}) for guests, once; it usually takes two minutes`);
    const work = mkdtempSync(`${folder}.building-`);
    try {
      await build(work, progress);
      renameSync(join(work, "images"), folder);
    } finally {
      rmSync(work, { recursive: true, force: true });
    }
  });
  return imagesIn(folder);
}

function imagesIn(folder: string): DebianGuest {
  return { disk: join(folder, "debian-13.qcow2"), cd: join(folder, "shell.iso") };
}

async function build(work: string, progress: Progress): Promise<void> {
  const [root, parts, raw] = [join(work, "root"), join(work, "parts"), join(work, "disk.raw")];
  // The first initramfs would have every driver, and take long to make.
  const withoutInitramfs = { INITRD: "No" };
  await bootstrapDebian(root, PACKAGES, [], { suite: SUITE, env: withoutInitramfs });
  cpSync(join(SOURCES, "root"), root, { recursive: true });
  copyFileSync("/usr/bin/busybox", join(root, "busybox"));
  progress("  making the boot loaders and the disk");
  await runInRoot(root, readFileSync(join(SOURCES, "make-images"), "utf8"), { shownAs: "make-images" });
  renameSync(join(root, "out"), parts);
  await writeDisk(raw, root, parts);

  mkdirSync(join(work, "images"));
  const { disk, cd } = imagesIn(join(work, "images"));
  await run(["qemu-img", "convert", "-f", "raw", "-O", "qcow2", raw, disk], { timeoutMs: 600_000 });
  renameSync(join(parts, "cd.iso"), cd);
}

/** Runs a shell script in a Debian root, without a network. Its mounts and processes end with it, also after a crash. */
export async function runInRoot(root: string, script: string, options: RunOptions): Promise<void> {
  const enter = 'mount -t proc proc "$0/proc" && mount --bind /dev "$0/dev" && exec chroot "$0" sh -ec "$1"';
  const unshare = ["unshare", "--mount", "--net", "--pid", "--kill-child"];
  await run([...unshare, "sh", "-c", enter, root, script], { timeoutMs: 600_000, ...options });
}

/**
 * Writes a bootable raw disk of 1 GiB, with `root` as its third partition.
 * @param parts a folder with GRUB's `boot.img` and `core.img`, and the EFI system partition `esp.img`
 */
export async function writeDisk(raw: string, root: string, parts: string): Promise<void> {
  writeFileSync(raw, "");
  truncateSync(raw, DISK_BYTES);
  const table = [BIOS_BOOT, ESP, ROOT].map(({ start, size, type }) => `start=${start}, size=${size}, type=${type}\n`);
  await run(["sfdisk", "--quiet", "--no-tell-kernel", raw], { input: `label: gpt\n${table.join("")}` });
  const ext4 = ["-t", "ext4", "-L", "root", "-E", `offset=${ROOT.start * SECTOR}`, "-d", root];
  await run(["mke2fs", "-q", "-F", ...ext4, raw, `${(ROOT.size * SECTOR) / 1024}k`], { timeoutMs: 600_000 });
  writeBootLoaders(raw, parts);
}

/** What grub-install does, which needs a block device: each stage of GRUB is told the sector of the next. */
function writeBootLoaders(raw: string, parts: string): void {
  const [boot, core] = [readFileSync(join(parts, "boot.img")), readFileSync(join(parts, "core.img"))];
  boot.writeBigUInt64LE(BigInt(BIOS_BOOT.start), 0x5c);
  core.writeBigUInt64LE(BigInt(BIOS_BOOT.start + 1), 0x1f4);
  const disk = openSync(raw, "r+");
  const write = (bytes: Buffer, sector: number) => writeSync(disk, bytes, 0, bytes.length, sector * SECTOR);
  try {
    // The partition table follows the code.
    write(boot.subarray(0, 440), 0);
    write(core, BIOS_BOOT.start);
    write(readFileSync(join(parts, "esp.img")), ESP.start);
  } finally {
    closeSync(disk);
  }
}
