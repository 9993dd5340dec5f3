/** The two ways in which a dataset holds a disk: as a file in a file system, or as a block device (zvol). */
import { setTimeout as delay } from "node:timers/promises";
import { QuorateError } from "../../../lib/errors.ts";
import type { Host } from "../../host/index.ts";
import { KeyedMutex } from "../../runtime/index.ts";
import { askAboutFile, COPY_TIMEOUT_MS, DISK_FILE, diskSize, growDiskFile, requireSize } from "../disk-file.ts";
import type { Properties, Settings, ZfsCli } from "./zfs-cli.ts";
import { mount, mountParents } from "./zfs-mounts.ts";

/** The default since OpenZFS 2.2. Smaller blocks waste room on RAIDZ. */
export const ZVOL_BLOCK_BYTES = 16_384;

export interface ZfsFormat {
  readonly type: "filesystem" | "volume";
  /** The dataset holds no disk, but is the volume itself. */
  readonly isFileSystem?: true;
  /**
   * Of a dataset that nobody is to touch. Even reading could change it, and a receive refuses a target that changed.
   */
  readonly atRest: Settings;
  /** Of the disk of a guest that runs here. */
  readonly inUse: Settings;
  /** Makes the disk appear on the host. @returns its path */
  open(dataset: string, own: Properties, access: "ReadOnly" | "Writable"): Promise<string>;
  /** See `StorageDriver.grow`. */
  grow(dataset: string, own: Properties, sizeBytes: number): Promise<boolean>;
  /** Takes it away again, and leaves it read-only. */
  close(dataset: string, own: Properties): Promise<void>;
}

export function fileFormat(zfs: ZfsCli, host: Host): ZfsFormat {
  const atRest = { canmount: "noauto", readonly: "on" };
  const inUse = { canmount: "on", readonly: "off" };
  return {
    type: "filesystem",
    atRest,
    inUse,
    async open(dataset, own, access) {
      const mountpoint = own.get("mountpoint")?.value;
      if (mountpoint?.startsWith("/") !== true)
        throw new QuorateError(
          "NoMountpoint",
          `dataset ${dataset} has mountpoint ${mountpoint}; set one that is inherited on the dataset of its storage`,
        );
      const isMounted = own.get("mounted")?.value === "yes";
      if (!isMounted) await mountParents(zfs, host, dataset);
      if (access === "Writable") await zfs.set(dataset, own, { ...inUse, ...(await tuning(zfs, dataset)) });
      // Userland ZFS does not heed the property readonly when it mounts.
      const toRead = (await zfs.features()).openZfs ? "ro,nosuid,nodev" : "ro";
      if (!isMounted) await (access === "ReadOnly" ? zfs.change("mount", "-o", toRead, dataset) : mount(zfs, dataset));
      const disk = `${mountpoint}/${DISK_FILE}`;
      // The dataset may come from another site. A link or a device would give its guest, or a backup, data of this
      // host.
      if ((await askAboutFile(host, "stat", ["-c", "%F"], disk))?.includes("regular") === false)
        throw new QuorateError(
          "StreamRefused",
          `${disk} is no plain file, so it is not used; find out where ${dataset} is from`,
        );
      return disk;
    },
    grow: (_dataset, own, sizeBytes) => growDiskFile(host, `${own.get("mountpoint")?.value}/${DISK_FILE}`, sizeBytes),
    async close(dataset, own) {
      if (own.get("mounted")?.value === "yes") await zfs.change("unmount", dataset);
      await zfs.set(dataset, own, atRest);
    },
  };
}

/**
 * What a dataset still lacks to hold a disk file. Streams and clones carry no properties, so this is asked whenever a
 * disk is opened. A write of a guest makes a whole record to store and to replicate, 128 KiB by default. A file keeps
 * the record size that it was made with. Direct I/O bypasses the ARC, and fails when the guest changes a buffer during
 * the write.
 * The source decides what else is in the dataset, so the host trusts no devices and no setuid programs there.
 */
async function tuning(zfs: ZfsCli, dataset: string): Promise<Settings> {
  const { directIo, openZfs } = await zfs.features();
  const names = ["recordsize", ...(directIo ? ["direct"] : []), ...(openZfs ? ["setuid"] : [])];
  const sources = await zfs.sources(dataset, ...names);
  const [recordsize, direct = "local", setuid = "local"] = ["recordsize", "direct", "setuid"].map(
    (name) => sources[names.indexOf(name)],
  );
  return {
    ...(recordsize === "default" ? { recordsize: "16K" } : {}),
    ...(direct === "local" ? {} : { direct: "disabled" }),
    ...(setuid === "local" ? {} : { setuid: "off", devices: "off" }),
  };
}

/**
 * A copy has no device, and a disk has none for its partitions. So the host does not take the guest's volume groups or
 * arrays for its own.
 */
export function blockFormat(zfs: ZfsCli, host: Host): ZfsFormat {
  const atRest = { readonly: "on", volmode: "none" };
  const inUse = { readonly: "off", volmode: "dev" };
  return {
    type: "volume",
    atRest,
    inUse,
    async open(dataset, own, access) {
      await zfs.set(dataset, own, access === "Writable" ? inUse : { volmode: inUse.volmode });
      return deviceOf(host, dataset);
    },
    // One at a time: `zfs set volsize` also shrinks, so the size must not change between the check and the command.
    grow: (dataset, _own, sizeBytes) => growing.run(dataset, () => growZvol(zfs, dataset, sizeBytes)),
    close: (dataset, own) => zfs.set(dataset, own, atRest),
  };
}

const growing = new KeyedMutex();

async function growZvol(zfs: ZfsCli, dataset: string, sizeBytes: number): Promise<boolean> {
  requireSize(dataset, sizeBytes);
  const [bytes = Number.NaN, block = Number.NaN] = await zfs.numbers(dataset, "volsize", "volblocksize");
  if (!(bytes < sizeBytes)) return false;
  await zfs.change("set", `volsize=${Math.ceil(sizeBytes / block) * block}`, dataset);
  return true;
}

/** As `fillZvol`, from another disk. That may be the larger one: a disk can grow on one branch alone. */
export async function copyZvol(zfs: ZfsCli, host: Host, dataset: string, source: string): Promise<void> {
  const bytes = (await diskSize(host, source)) ?? 0;
  await deviceOf(host, dataset);
  await growZvol(zfs, dataset, bytes);
  await fillZvol(host, dataset, source);
}

/** Gives a zvol the content at the path `source`, and stores no zeros for that. */
export async function fillZvol(host: Host, dataset: string, source: string): Promise<void> {
  const device = await deviceOf(host, dataset);
  await host.run("blkdiscard", ["--force", device], { timeoutMs: COPY_TIMEOUT_MS });
  await host.run("dd", [`if=${source}`, `of=${device}`, "bs=64K", "conv=sparse,nocreat,fsync", "status=none"], {
    timeoutMs: COPY_TIMEOUT_MS,
  });
}

const DEVICE_ATTEMPTS = 300;
const DEVICE_PAUSE_MS = 100;

/**
 * udev makes and removes the link some time after the device. Until then it may lead to another zvol, so the device is
 * asked for its name.
 */
async function deviceOf(host: Host, dataset: string): Promise<string> {
  const link = `/dev/zvol/${dataset}`;
  const ask = async (command: string, ...args: string[]) =>
    (await host.run(command, args, { timeoutMs: 30_000, exitCodes: [0, 1, 2, 6] })).stdout.trim();
  for (let attempt = 0; attempt < DEVICE_ATTEMPTS; attempt++) {
    const device = await ask("readlink", "-e", link);
    if (device !== "") {
      // A change of volmode replaces the device, also in `zfs create`, so udev may have yet to remove and recreate this
      // link. Unlike `udevadm settle`, this does not wait for other devices, such as a failing disk.
      await host.run("udevadm", ["trigger", "--settle", device], { timeoutMs: 10_000 }).catch(() => {});
      if ((await ask("/lib/udev/zvol_id", device)) === dataset) return link;
    }
    await delay(DEVICE_PAUSE_MS);
  }
  throw new QuorateError("NoBlockDevice", `${link} does not appear; see whether udev runs, with the rules of ZFS`);
}
