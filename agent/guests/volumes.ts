import { QuorateError } from "../../lib/errors.ts";
import type { Host } from "../host/index.ts";
import type { StorageDriver, VolumeRef } from "../storage/index.ts";
import type { GuestDefinition } from "./driver.ts";

/**
 * The volumes from which a guest boots, in the order in which they are tried: those with a `bootOrder`, or the first one of the list if none has
 * one.
 */
export function bootVolumes<T extends { readonly bootOrder?: number }>(volumes: readonly T[]): T[] {
  const ordered = volumes.filter(({ bootOrder }) => bootOrder !== undefined);
  if (ordered.length === 0) return volumes.slice(0, 1);
  return ordered.sort((a, b) => (a.bootOrder ?? 0) - (b.bootOrder ?? 0));
}

/** The storage of one of the guest's volumes on this host. @throws QuorateError StorageMissing */
export function storageOf(
  guest: GuestDefinition,
  ref: VolumeRef,
  find: (name: string) => StorageDriver | undefined,
): StorageDriver {
  const storage = find(ref.storage);
  if (storage !== undefined) return storage;
  throw new QuorateError("StorageMissing", `storage "${ref.storage}" of guest "${guest.name}" is not on this node`);
}

export type DeviceNumber = readonly [major: number, minor: number];

/** The block device that a volume's path leads to at the moment. Undefined if the volume is a file. */
export async function blockDevice(host: Host, path: string): Promise<DeviceNumber | undefined> {
  if (!path.startsWith("/dev/")) return undefined;
  const { stdout } = await host.run("stat", ["-L", "-c", "%F:%t:%T", "--", path], { timeoutMs: 15_000 });
  const [type, major = "", minor = ""] = stdout.split(":");
  return type === "block special file" ? [Number.parseInt(major, 16), Number.parseInt(minor, 16)] : undefined;
}
