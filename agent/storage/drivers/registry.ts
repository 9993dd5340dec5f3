import type { ClusterStorage } from "../../../crds/index.ts";
import type { Host } from "../../host/index.ts";
import { openBtrfs } from "./btrfs/index.ts";
import { openDirectory } from "./directory/index.ts";
import type { StorageDriver } from "./driver.ts";
import { openZfs } from "./zfs/index.ts";

/**
 * Creates the driver for an entry of `Cluster.spec.storages`, without accessing the storage. Undefined if a required
 * setting is missing.
 * @param hasOtherNodes whether other nodes of the cluster have the storage too
 * @throws QuorateError InvalidDataset, InvalidPath
 */
export type OpenStorage = (
  host: Host,
  storage: ClusterStorage,
  node: string,
  hasOtherNodes?: boolean,
) => StorageDriver | undefined;

/** Drivers by `spec.storages[].type`. */
export const STORAGE_DRIVERS: Readonly<Record<string, OpenStorage>> = {
  ZFS: openZfs,
  Btrfs: openBtrfs,
  Directory: openDirectory,
};
