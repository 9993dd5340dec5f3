/**
 * The btrfs storage driver. A volume is a folder of subvolumes, described in btrfs-volume.ts. Each change commits by
 * replacing the metadata file `volume.json`, so an interrupted operation is safe to repeat.
 */
import type { ClusterStorage } from "../../../../crds/index.ts";
import type { Host } from "../../../host/index.ts";
import type { StorageDriver } from "../driver.ts";
import { BtrfsStorage } from "./btrfs.ts";

export function openBtrfs(host: Host, { name, path }: ClusterStorage): StorageDriver | undefined {
  return path === undefined ? undefined : new BtrfsStorage(host, { name, path });
}
export { btrfsChanges } from "./btrfs-changes.ts";
