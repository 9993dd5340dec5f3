import { QuorateError } from "../../../../lib/errors.ts";
import type { NodeContext } from "../../../context.ts";
import type { Guests } from "../../../guests/drivers/index.ts";
import {
  inspectVolumes,
  requireDriver,
  type Storages,
  type VolumeRef,
  type VolumeState,
} from "../../../storage/drivers/index.ts";

/** The dependencies of `HostSyncSource` and `HostSyncTarget`. */
export interface SyncParts extends Pick<NodeContext, "namespace" | "host"> {
  readonly storages: Pick<Storages, "of">;
  readonly drivers: Pick<Guests, "sync">;
}

/** The volume's storage driver. Throws if the storage is missing, or cannot replicate synchronously. */
export function storageOf({ storages }: SyncParts, ref: VolumeRef) {
  const driver = requireDriver(storages, ref);
  const what = `storage "${ref.storage}" of volume "${ref.volume}"`;
  const { clones, incoming } = driver;
  if (clones !== undefined && incoming !== undefined) return { driver, clones, incoming };
  throw new QuorateError("NotSupported", `${what} cannot replicate synchronously; use ZFS or btrfs`);
}

export function statesOf(parts: SyncParts, volumes: readonly VolumeRef[]): Promise<VolumeState[]> {
  return inspectVolumes(volumes, (ref) => storageOf(parts, ref).driver);
}
