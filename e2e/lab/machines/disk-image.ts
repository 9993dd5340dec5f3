import { createHash } from "node:crypto";
import {
  copyFileSync,
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  renameSync,
  rmSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { dirname, join, relative } from "node:path";
import { cacheFolder, type Progress, withLock } from "../../tools/index.ts";
import { bootstrapDebian, buildKernel, CONTRIB, ensureDebianRoot, fetchKernel, modulesInOrder, run } from "../index.ts";
import { ensureZfsKernel, KERNEL, SUITE } from "./zfs-kernel.ts";

/** The modules that the initrd loads. */
const BOOT_MODULES = ["virtio_pci", "virtio_blk", "ext4", "crc32c_generic"];
const MODULES = [
  ...["virtio_console", "virtio_rng", "veth", "autofs4", "configfs", "zfs"],
  ...["i6300esb", "softdog", "ib700wdt", "ipmi_si", "ipmi_devintf", "ipmi_watchdog"],
];
const PACKAGES = [
  ...["systemd-sysv", "dbus", "udev", "kmod", "procps", "iproute2", "socat", "qemu-guest-agent"],
  ...["corosync", "libstdc++6"],
  ...["zfsutils-linux", "openssh-server", "zstd"],
  // The benchmark's baseline, and its optional helpers.
  ...["sanoid", "openssh-client", "mbuffer", "lzop", "pv"],
];
/** Units that must not start at boot, or that only slow it down. */
const MASKED = [
  ...["apt-daily.timer", "apt-daily-upgrade.timer", "dpkg-db-backup.timer", "e2scrub_all.timer", "fstrim.timer"],
  ...["e2scrub_reap.service", "systemd-timesyncd.service", "systemd-update-utmp.service", "systemd-pstore.service"],
  ...["getty@tty1.service", "getty-static.service", "serial-getty@ttyS0.service", "sys-kernel-tracing.mount"],
  ...["proc-sys-fs-binfmt_misc.automount", "proc-sys-fs-binfmt_misc.mount", "dev-hugepages.mount"],
  ...["zfs.target", "ssh.service", "sanoid.timer"],
  ...["apparmor.service", "lxc.service", "lxc-net.service", "lxc-monitord.service", "systemd-logind.service"],
];
const DISK_BYTES = 24 * 2 ** 30;
/** Fixed, because machines resume from a memory snapshot that includes the disk's size. */
export const SECOND_DISK_BYTES = 2 ** 29;
/** Silences the guest agent, which would log each command twice. */
const QUIET_AGENT = "[Service]\nStandardOutput=null\nStandardError=null\n";
/** In the folder of the images for KVM: the content of the disk, whose QEMU also runs the machine. */
export const KEPT_ROOT = "root";

const RECIPE = { SUITE, BOOT_MODULES, MODULES, PACKAGES, MASKED, QUIET_AGENT, DISK_BYTES };

/** Paths of what a machine boots from. */
export interface MachineImages {
  readonly folder: string;
  readonly kernel: string;
  readonly initrd: string;
  /** A raw disk with ext4 and a whole Debian. Machines write to layers above it. */
  readonly disk: string;
}

/**
 * The images of a host as a virtual machine, built once and kept in the cache. They do not depend on the
 * sources of Quorate.
 * @throws QuorateError `environment` when they cannot be built
 */
export function ensureMachineImages(progress: Progress): Promise<MachineImages> {
  return ensureImages(RECIPE, progress, async (work) => {
    const unpacked = await ensureZfsKernel(progress);
    const root = join(work, "root");
    await bootstrapDebian(root, PACKAGES, CONTRIB, { suite: SUITE });
    await addModules(unpacked, root);
    return { root, unpacked };
  });
}

/** The Debian 13 of the lab's hosts, with Debian's kernel package and all its modules, which exclude ZFS. */
export function ensureKvmImages(progress: Progress): Promise<MachineImages> {
  const recipe = { SUITE, KERNEL, BOOT_MODULES, QUIET_AGENT, DISK_BYTES, MASKED };
  return ensureImages(recipe, progress, async (work, out) => {
    const root = join(out, KEPT_ROOT);
    const options = { cwd: work, timeoutMs: 600_000 };
    await run(["cp", "--archive", await ensureDebianRoot(progress, 13, [], "own"), root], options);
    const apt = ["--option", `Dir=${root}`];
    await run(["apt-get", ...apt, "update", "--error-on=any"], options);
    const kernel = await fetchKernel(KERNEL, work, apt);
    for (const part of ["boot", "usr/lib/modules"]) renameSync(join(kernel, part), join(root, part));
    // QEMU has brought the libraries of its guest agent.
    await run(["apt-get", ...apt, "download", "qemu-guest-agent"], options);
    await run(["dpkg-deb", "--extract", ...globSync(join(work, "qemu-guest-agent_*.deb")), root], options);
    return { root, unpacked: root };
  });
}

/** @param install makes the root and the unpacked kernel. What it puts in `out` stays in the images' folder */
async function ensureImages(
  recipe: object,
  progress: Progress,
  install: (work: string, out: string) => Promise<{ root: string; unpacked: string }>,
): Promise<MachineImages> {
  const key = createHash("sha256").update(JSON.stringify(recipe)).digest("hex").slice(0, 12);
  const folder = join(cacheFolder("machines"), `debian-${key}`);
  const images = {
    folder,
    kernel: join(folder, "vmlinux"),
    initrd: join(folder, "initrd"),
    disk: join(folder, "disk.raw"),
  };
  if (existsSync(folder)) return images;
  const onWait = (holder: number) => progress(`process ${holder} builds the machines' images; waiting for it`);
  await withLock(`${cacheFolder("machines")}/build.lock`, onWait, async () => {
    if (existsSync(folder)) return;
    progress("building the images of the machines, once");
    const work = mkdtempSync(`${folder}.building-`);
    try {
      const out = join(work, "out");
      mkdirSync(out);
      const { root, unpacked } = await install(work, out);
      await buildKernel(work, {
        unpacked,
        modules: BOOT_MODULES,
        kernel: join(out, "vmlinux"),
        initrd: join(out, "initrd"),
      });
      configure(root);
      await makeDisk(root, join(out, "disk.raw"), DISK_BYTES);
      renameSync(out, folder);
    } finally {
      rmSync(work, { recursive: true, force: true });
    }
  });
  return images;
}

/** Writes the content of a folder into a new disk that machines can have as their second one. */
export async function makeSecondDisk(content: string, disk: string): Promise<void> {
  await makeDisk(content, disk, SECOND_DISK_BYTES);
}

async function makeDisk(root: string, disk: string, bytes: number): Promise<void> {
  writeFileSync(disk, "");
  truncateSync(disk, bytes);
  const options = ["-E", "lazy_itable_init=1,lazy_journal_init=1,root_owner=0:0"];
  await run(["mke2fs", "-q", "-t", "ext4", ...options, "-d", root, disk], { timeoutMs: 600_000 });
}

/** Copies only the required kernel modules. All of them would take 300 MB. */
async function addModules(unpacked: string, root: string): Promise<void> {
  const [version = ""] = readdirSync(join(unpacked, "lib/modules"));
  const folder = join("lib/modules", version);
  const lists = ["modules.builtin", "modules.builtin.modinfo", "modules.order"].map((name) =>
    join(unpacked, folder, name),
  );
  for (const file of [...lists, ...(await modulesInOrder(unpacked, [...BOOT_MODULES, ...MODULES]))]) {
    const target = join(root, relative(unpacked, file));
    mkdirSync(dirname(target), { recursive: true });
    copyFileSync(file, target);
  }
  await run(["depmod", "--basedir", root, version]);
}

function configure(root: string): void {
  const units = join(root, "etc/systemd/system");
  for (const unit of MASKED) {
    rmSync(join(units, unit), { force: true });
    symlinkSync("/dev/null", join(units, unit));
  }
  for (const link of globSync("*.wants/corosync.service", { cwd: units })) rmSync(join(units, link));
  rmSync(join(root, "etc/corosync/corosync.conf"), { force: true });
  writeFileSync(join(root, "etc/hostname"), "n1\n");
  // The machine is commanded through this channel. udev would find it too, but only after everything else.
  writeFileSync(join(root, "etc/modules-load.d/machine.conf"), "virtio_console\nvirtio_rng\n");
  mkdirSync(join(units, "qemu-guest-agent.service.d"));
  writeFileSync(join(units, "qemu-guest-agent.service.d/quiet.conf"), QUIET_AGENT);
}
