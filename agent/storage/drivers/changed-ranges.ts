import type { Host } from "../../host/index.ts";
import { btrfsChanges } from "./btrfs/index.ts";
import { type Changes, changesFrom } from "./change-stream.ts";
import type { StorageDriver } from "./driver.ts";
import type { VolumeId } from "./names.ts";
import { zfsChanges } from "./zfs/index.ts";

export type { ByteRange, Changes } from "./change-stream.ts";

/**
 * The byte ranges that differ between two snapshots (given by id), according to the storage. Also works on a copy.
 * @returns undefined if they cannot be determined, so the caller must read the whole disk
 */
export async function changesBetween(
  host: Host,
  storage: StorageDriver,
  { volume, from, to }: { volume: VolumeId; from: string; to: string },
  signal: AbortSignal,
): Promise<Changes | undefined> {
  const [state] = await storage.inspect([volume]);
  const [older, newer] = [from, to].map((id) => state?.versions.find((snapshot) => snapshot.id === id));
  if (older === undefined || newer === undefined || storage.replication === undefined) return undefined;
  if (from === to) return { written: [], freed: [] };
  const isBtrfs = storage.type === "Btrfs";
  if (!isBtrfs && storage.type !== "ZFS") return undefined;
  const { command, args } = storage.replication.send(volume, { from: older, to: newer });
  const send = { command, args: isBtrfs ? args.toSpliced(1, 0, "--no-data") : args };
  return changesFrom(host, send, isBtrfs ? btrfsChanges() : zfsChanges(), signal);
}
