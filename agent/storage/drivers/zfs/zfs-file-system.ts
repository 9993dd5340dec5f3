/** Container volumes on ZFS: datasets that hold the container's files directly, instead of a disk image. */
import { QuorateError } from "../../../../lib/errors.ts";
import type { Host } from "../../../host/index.ts";
import { KeyedMutex } from "../../../runtime/index.ts";
import { requireSize } from "../disk-file.ts";
import type { NewVolume } from "../driver.ts";
import { type FileSystem, fillFileSystem, MOUNTS } from "../file-system.ts";
import {
  asOptions,
  FILE_SYSTEM_PROPERTY,
  GUEST_PROPERTY,
  type Properties,
  REPLICA_PROPERTY,
  type Settings,
  type ZfsCli,
} from "./zfs-cli.ts";
import type { ZfsFormat } from "./zfs-formats.ts";

/** Properties for storing ACLs and extended attributes. OpenZFS drops ACLs by default. */
export const ATTRIBUTES: Settings = { acltype: "posixacl", xattr: "sa" };

const growing = new KeyedMutex();

export function isFileSystem(own: Properties | undefined): boolean {
  return own?.get(FILE_SYSTEM_PROPERTY)?.local === true;
}

export function mountpointOf(dataset: string): string {
  return `${MOUNTS}/${dataset.replaceAll("/", "+")}`;
}

/**
 * Flushes mounted container file systems, and ignores other datasets. Writes through mmap stay in the page cache, which
 * neither a snapshot nor `zpool sync` flushes.
 */
export async function flushPages(host: Host, ...datasets: readonly string[]): Promise<void> {
  const mounted: string[] = [];
  for (const path of datasets.map(mountpointOf)) if (await host.folders.isThere(path)) mounted.push(path);
  if (mounted.length > 0) await host.run("sync", ["--file-system", "--", ...mounted], { timeoutMs: 300_000 });
}

/**
 * Throws `NameTaken` if Quorate created the dataset for a disk image, so that a container cannot use it. Copies and
 * other software's datasets always pass, because their properties may not show what they contain.
 */
export function requireNoDisk(dataset: string, own: Properties): void {
  if (isFileSystem(own) || own.get(GUEST_PROPERTY)?.local !== true || own.get(REPLICA_PROPERTY)?.local === true) return;
  throw new QuorateError("NameTaken", `${dataset} is a disk, and its guest needs a file system; rename the dataset`);
}

/** Handles the datasets of container volumes. They are mounted only while in use, below a root-only directory. */
export function fileSystemFormat(zfs: ZfsCli, host: Host): ZfsFormat {
  const always = { [FILE_SYSTEM_PROPERTY]: "yes", canmount: "noauto" };
  const atRest = { ...always, readonly: "on", mountpoint: "none" };
  const unmount = async (dataset: string, own: Properties | undefined) => {
    if (own?.get("mounted")?.value === "yes") await zfs.change("unmount", dataset);
  };
  return {
    type: "filesystem",
    isFileSystem: true,
    atRest,
    inUse: { ...atRest, readonly: "off" },
    async open(dataset, own, access) {
      const mountpoint = mountpointOf(dataset);
      const readonly = access === "Writable" ? "off" : (own.get("readonly")?.value ?? "on");
      const isOpen = own.get("mountpoint")?.value === mountpoint && own.get("readonly")?.value === readonly;
      if (isOpen && own.get("mounted")?.value === "yes") return mountpoint;
      await unmount(dataset, own);
      // Create the parent directory first, because ZFS would make it world-readable.
      await host.run("install", ["-d", "-m", "0700", MOUNTS], { timeoutMs: 30_000 });
      await settle(zfs, dataset, { ...always, readonly, mountpoint });
      // Unmount first: zfs-fuse mounts a dataset as soon as it gets a mountpoint, and ignores the property `readonly`.
      await unmount(dataset, await zfs.own(dataset));
      await zfs.change("mount", ...(readonly === "on" ? ["-o", "ro"] : []), dataset);
      // Userland ZFS ignores the properties `setuid` and `devices`, so enforce them with mount options.
      if (!(await zfs.features()).openZfs)
        await host.run("mount", ["-i", "-o", "remount,bind,nosuid,nodev", mountpoint], { timeoutMs: 30_000 });
      return mountpoint;
    },
    grow: (dataset, _own, sizeBytes) => growing.run(dataset, () => raiseQuota(zfs, dataset, sizeBytes)),
    async close(dataset, own) {
      await unmount(dataset, own);
      await settle(zfs, dataset, atRest);
      await liftQuota(zfs, dataset);
    },
  };
}

/**
 * Creates a container's dataset, fills it within its quota, and unmounts it. Destroys it if filling fails.
 * @param options additional arguments for `zfs create`
 */
export async function makeFileSystem(
  { zfs, host }: { readonly zfs: ZfsCli; readonly host: Host },
  dataset: string,
  { sizeBytes, image, fileSystem }: NewVolume & { readonly fileSystem: FileSystem },
  options: readonly string[],
): Promise<void> {
  requireSize(dataset, sizeBytes);
  await requireIdMaps(zfs, fileSystem);
  const format = fileSystemFormat(zfs, host);
  const own = async () => (await zfs.own(dataset)) ?? new Map();
  await zfs.change("create", ...asOptions({ ...format.inUse, refquota: String(sizeBytes) }), ...options, dataset);
  try {
    await fillFileSystem(host, await format.open(dataset, await own(), "Writable"), fileSystem, image);
  } catch (error) {
    await zfs.change("destroy", "-r", dataset);
    throw error;
  }
  await format.close(dataset, await own());
}

/** @throws QuorateError NotSupported for an unprivileged container on userland ZFS */
export async function requireIdMaps(zfs: ZfsCli, { idMap }: FileSystem): Promise<void> {
  if (idMap === undefined || (await zfs.features()).openZfs) return;
  throw new QuorateError(
    "NotSupported",
    "this host has ZFS in user space, which gives the root of an unprivileged container no rights; install ZFS for its kernel, or use btrfs",
  );
}

/**
 * Sets all properties of a container volume locally on its dataset, because streams and clones carry no properties, and
 * inherited ones can change with a rename.
 */
async function settle(zfs: ZfsCli, dataset: string, state: Settings): Promise<void> {
  const { openZfs } = await zfs.features();
  // `relatime` keeps most reads from updating a file's access time, which replication would have to send.
  const switches = {
    devices: "off",
    setuid: "off",
    exec: "on",
    snapdir: "hidden",
    ...(openZfs && { ...ATTRIBUTES, relatime: "on" }),
  };
  const has = (await zfs.propertiesOnlyOf([dataset], Object.keys(switches))).get(dataset);
  if (has === undefined) throw new QuorateError("DataMissing", `${dataset} is not on this host`);
  const local = new Map([...has].filter(([, { local }]) => local));
  // Find the properties to set. Compare only on versus off: ZFS releases spell the enabled values differently.
  const lacking = Object.entries(switches).filter(
    ([name, value]) => !local.has(name) || (local.get(name)?.value === "off") !== (value === "off"),
  );
  await zfs.set(dataset, local, { ...Object.fromEntries(lacking), ...state });
}

/** Raises the dataset's refquota to at least `sizeBytes`. @returns whether it had a lower quota */
async function raiseQuota(zfs: ZfsCli, dataset: string, sizeBytes: number): Promise<boolean> {
  requireSize(dataset, sizeBytes);
  const [quota = 0, referenced = 0] = await zfs.numbers(dataset, "refquota", "referenced");
  if (quota >= sizeBytes) return false;
  // ZFS refuses a quota below the current usage, and the same files may need more space here than on the source.
  await zfs.change("set", `refquota=${Math.max(sizeBytes, referenced + 2 ** 20)}`, dataset);
  return quota > 0;
}

/** Removes the refquota. A copy must have none, as its source may grow. @returns the previous quota, or 0 */
export async function liftQuota(zfs: ZfsCli, dataset: string): Promise<number> {
  const [quota = 0] = await zfs.numbers(dataset, "refquota");
  if (quota > 0) await zfs.change("set", "refquota=none", dataset);
  return quota;
}
