/** Volumes as files in a folder, which may be one that all hosts share. */
import type { ClusterStorage } from "../../../crds/index.ts";
import type { Host } from "../../host/index.ts";
import type { StorageDriver } from "../driver.ts";
import { DirectoryStorage } from "./directory.ts";

export function openDirectory(
  host: Host,
  { name, path, shared }: ClusterStorage,
  node: string,
): StorageDriver | undefined {
  return path === undefined ? undefined : new DirectoryStorage(host, { name, path, shared }, node);
}
