import type { PoolSpace } from "../../../../controllers/relay/index.ts";
import { QuorateError } from "../../../../lib/errors.ts";
import { FILE_SYSTEM_TYPES, fileSystemUse, type Host } from "../../../host/index.ts";
import { isWithin, mountsOf } from "../mounts.ts";
import { volumeOf } from "../names.ts";
import { parseRecoveryPointName } from "../recovery-points.ts";
import { REPLICA_PROPERTY, type ZfsCli } from "./zfs-cli.ts";
import { localOf } from "./zfs-state.ts";

/**
 * Measures a storage's space usage with one command. Other datasets of the pool are not counted as used: they lower the
 * free space, as in `zfs list`.
 */
export async function zfsSpace(zfs: ZfsCli, dataset: string): Promise<PoolSpace> {
  const known = await zfs.properties([dataset], ["used", "available", "usedbysnapshots"]);
  if (!known.has(dataset)) throw new QuorateError("StorageMissing", `${dataset} does not exist; import its pool`);
  const bytes = (name: string, property: string) => Number(known.get(name)?.get(property)?.value) || 0;
  const volumes: PoolSpace["volumes"][number][] = [];
  let [snapshots, recoveryPoints] = [0, 0];
  for (const [name, properties] of known) {
    const child = name.startsWith(`${dataset}/`) ? name.slice(dataset.length + 1) : "";
    if (parseRecoveryPointName(child) !== undefined) recoveryPoints += bytes(name, "used");
    const vmid = volumeOf(child)?.vmid;
    if (vmid === undefined) continue;
    const isCopy = localOf(properties, REPLICA_PROPERTY) !== undefined;
    snapshots += bytes(name, "usedbysnapshots");
    volumes.push({ vmid, isCopy, bytes: bytes(name, "used") - bytes(name, "usedbysnapshots") });
  }
  return { used: bytes(dataset, "used"), free: bytes(dataset, "available"), volumes, snapshots, recoveryPoints };
}

/** The dataset's free bytes, by statfs if kernel ZFS has it mounted. Do not call this on a suspended pool. */
export async function availableBytes(host: Host, zfs: ZfsCli, dataset: string): Promise<number> {
  const mounts = await mountsOf(host);
  const at = mounts.findIndex(({ source, type }) => source === dataset && type === "zfs");
  const path = mounts[at]?.path;
  const isVisible = path !== undefined && !mounts.slice(at + 1).some((later) => isWithin(later.path, path));
  const use = isVisible ? await fileSystemUse(host, path).catch(() => undefined) : undefined;
  if (use?.type === FILE_SYSTEM_TYPES.zfs) return use.freeBytes;
  return (await zfs.numbers(dataset, "available"))[0] ?? Infinity;
}
