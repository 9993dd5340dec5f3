import assert from "node:assert/strict";
import type { ClusterStorage } from "../../../../crds/index.ts";
import type { Host } from "../../../host/index.ts";
import type { StorageDriver } from "../index.ts";
import { STORAGE_DRIVERS } from "../registry.ts";

/** Opens a storage's driver, and asserts that the configuration is complete. */
export function openStorage(
  host: Host,
  storage: Pick<ClusterStorage, "name" | "type"> & Partial<ClusterStorage>,
  node = "n1",
): StorageDriver {
  const driver = STORAGE_DRIVERS[storage.type]?.(host, { shared: false, ...storage }, node);
  assert.ok(driver, `no driver for ${JSON.stringify(storage)}`);
  return driver;
}
