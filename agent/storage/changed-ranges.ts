import type { Host } from "../host/index.ts";
import { btrfsChanges } from "./btrfs/index.ts";
import { type Changes, changesFrom } from "./change-stream.ts";
import type { StorageDriver } from "./driver.ts";
import type { VolumeId } from "./names.ts";
import { zfsChanges } from "./zfs/index.ts";

export type { ByteRange, Changes } from "./change-stream.ts";

/**
 * What differs between two versions of a volume, by their ids, as the storage itself knows it. Works on a copy too.
 * @returns undefined where that is not certain, so that everything must be read
 */
export async function changesBetween(
  host: Host,
  storage: StorageDriver,
  { volume, from, to }: { volume: VolumeId; from: string; to: string },
  signal: AbortSignal,
): Promise<Changes | undefined> {
  const [state] = await storage.inspect([volume]);
  const [older, newer] = [from, to].map((id) => state?.versions.find((version) => version.id === id));
  if (older === undefined || newer === undefined || storage.replication === undefined) return undefined;
  if (from === to) return { written: [], freed: [] };
  const isBtrfs = storage.type === "Btrfs";
  if (!isBtrfs && storage.type !== "ZFS") return undefined;
  const { command, args } = storage.replication.send(volume, { from: older, to: newer });
  const send = { command, args: isBtrfs ? args.toSpliced(1, 0, "--no-data") : args };
  return changesFrom(host, send, isBtrfs ? btrfsChanges() : zfsChanges(), signal);
}
