/** A minimal replicating storage for tests. Volumes are folders, and snapshots are full copies of the disk file. */
import type { ClusterStorage } from "../../../../../crds/index.ts";
import type { Host } from "../../../../host/index.ts";
import type { StorageDriver } from "../../index.ts";
import { ToyStorage } from "./toy.ts";

export function openToy(host: Host, { name, path }: ClusterStorage): StorageDriver | undefined {
  return path === undefined ? undefined : new ToyStorage(host, { name, path });
}
