/**
 * Volumes as folders of plain files, and versions as whole copies of the disk: the smallest storage that can be
 * replicated.
 */
import type { ClusterStorage } from "../../../../crds/index.ts";
import type { Host } from "../../../host/index.ts";
import type { StorageDriver } from "../../index.ts";
import { ToyStorage } from "./toy.ts";

export function openToy(host: Host, { name, path }: ClusterStorage): StorageDriver | undefined {
  return path === undefined ? undefined : new ToyStorage(host, { name, path });
}
