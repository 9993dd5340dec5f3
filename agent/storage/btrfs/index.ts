/** Volumes as subvolumes of a btrfs, with the disk of the guest in a file. `btrfs-volume.ts` shows the layout. */
import type { ClusterStorage } from "../../../crds/index.ts";
import type { Host } from "../../host/index.ts";
import type { StorageDriver } from "../driver.ts";
import { BtrfsStorage } from "./btrfs.ts";

export function openBtrfs(host: Host, { name, path }: ClusterStorage): StorageDriver | undefined {
  return path === undefined ? undefined : new BtrfsStorage(host, { name, path });
}
export { btrfsChanges } from "./btrfs-changes.ts";
