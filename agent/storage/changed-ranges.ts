import type { Host } from "../host/index.ts";
import { btrfsChanges } from "./btrfs/index.ts";
import { type Changes, parseChanges } from "./change-stream.ts";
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
  const child = host.spawn(command, isBtrfs ? args.toSpliced(1, 0, "--no-data") : args, {
    stdio: ["ignore", "pipe", "ignore"],
    signal,
  });
  const ended = new Promise((resolve) => child.on("error", resolve).on("close", resolve));
  // Both streams have an end mark, so one that was cut gives no answer.
  const changes = child.stdout && (await parseChanges(isBtrfs ? btrfsChanges() : zfsChanges(), child.stdout));
  await ended;
  signal.throwIfAborted();
  return changes ?? undefined;
}
