/** A dataset that is itself the volume: the file system of a container. */
import { QuorateError } from "../../../lib/errors.ts";
import type { Host } from "../../host/index.ts";
import { KeyedMutex } from "../../runtime/index.ts";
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

/** OpenZFS drops ACLs unless it is told to keep them. */
export const ATTRIBUTES: Settings = { acltype: "posixacl", xattr: "sa" };

const growing = new KeyedMutex();

export function isFileSystem(own: Properties | undefined): boolean {
  return own?.get(FILE_SYSTEM_PROPERTY)?.local === true;
}

export function mountpointOf(dataset: string): string {
  return `${MOUNTS}/${dataset.replaceAll("/", "+")}`;
}

/**
 * What was written through a mapping is only in the page cache, which neither a snapshot nor `zpool sync` looks at.
 * Does nothing to a disk.
 */
export async function flushPages(host: Host, ...datasets: readonly string[]): Promise<void> {
  const mounted: string[] = [];
  for (const path of datasets.map(mountpointOf)) if (await host.folders.isThere(path)) mounted.push(path);
  if (mounted.length > 0) await host.run("sync", ["--file-system", "--", ...mounted], { timeoutMs: 300_000 });
}

/**
 * @throws QuorateError NameTaken, if the dataset is the disk of a guest. One that other software made, or a copy, may
 * not say what it is.
 */
export function requireNoDisk(dataset: string, own: Properties): void {
  if (isFileSystem(own) || own.get(GUEST_PROPERTY)?.local !== true || own.get(REPLICA_PROPERTY)?.local === true) return;
  throw new QuorateError("NameTaken", `${dataset} is a disk, and its guest needs a file system; rename the dataset`);
}

/** It is mounted only while it is open, and where only root gets to it. */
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
      // ZFS itself would make the folder open to all.
      await host.run("install", ["-d", "-m", "0700", MOUNTS], { timeoutMs: 30_000 });
      await settle(zfs, dataset, { ...always, readonly, mountpoint });
      // Userland ZFS mounts a dataset that gets a mountpoint, and does not heed the property readonly.
      await unmount(dataset, await zfs.own(dataset));
      await zfs.change("mount", ...(readonly === "on" ? ["-o", "ro"] : []), dataset);
      // Nor does it heed setuid and devices.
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
 * Makes the dataset, fills it within its quota, and closes it. A failure leaves nothing.
 * @param options more for `zfs create`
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

/** @throws QuorateError NotSupported */
export async function requireIdMaps(zfs: ZfsCli, { idMap }: FileSystem): Promise<void> {
  if (idMap === undefined || (await zfs.features()).openZfs) return;
  throw new QuorateError(
    "NotSupported",
    "this host has ZFS in user space, which gives the root of an unprivileged container no rights; install ZFS for its kernel, or use btrfs",
  );
}

/**
 * Streams and clones carry no properties, and inherited ones change with a rename. So each host sets all of them on the
 * dataset itself.
 */
async function settle(zfs: ZfsCli, dataset: string, state: Settings): Promise<void> {
  const { openZfs } = await zfs.features();
  // Without relatime, each read would be a change to replicate.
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
  // The releases have several words for "on".
  const lacking = Object.entries(switches).filter(
    ([name, value]) => !local.has(name) || (local.get(name)?.value === "off") !== (value === "off"),
  );
  await zfs.set(dataset, local, { ...Object.fromEntries(lacking), ...state });
}

/** @returns whether there was a smaller one */
async function raiseQuota(zfs: ZfsCli, dataset: string, sizeBytes: number): Promise<boolean> {
  requireSize(dataset, sizeBytes);
  const [quota = 0, referenced = 0] = await zfs.numbers(dataset, "refquota", "referenced");
  if (quota >= sizeBytes) return false;
  // ZFS refuses a quota below what is there, and the same files may take more room in this pool than in the last.
  await zfs.change("set", `refquota=${Math.max(sizeBytes, referenced + 2 ** 20)}`, dataset);
  return quota > 0;
}

/** A copy has none: its source may have grown. @returns the one that it had, or 0 */
export async function liftQuota(zfs: ZfsCli, dataset: string): Promise<number> {
  const [quota = 0] = await zfs.numbers(dataset, "refquota");
  if (quota > 0) await zfs.change("set", "refquota=none", dataset);
  return quota;
}
