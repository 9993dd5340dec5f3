/**
 * The Directory storage driver: disks as files in a folder, which hosts may share. It never creates that folder, and
 * does not mistake the mount point of an unmounted share for an empty storage.
 */
import type { ClusterStorage } from "../../../../crds/index.ts";
import type { Host } from "../../../host/index.ts";
import type { StorageDriver } from "../driver.ts";
import { DirectoryStorage } from "./directory.ts";

export function openDirectory(
  host: Host,
  { name, path, shared }: ClusterStorage,
  node: string,
  hasOtherNodes = false,
): StorageDriver | undefined {
  return path === undefined ? undefined : new DirectoryStorage(host, { name, path, shared, hasOtherNodes }, node);
}
