import { CLUSTERS, hadDisks, MANAGERS, STORAGE_IN_USE } from "../../crds/index.ts";
import { applyStatus, identityOf, rfc3339 } from "../../lib/kube/index.ts";
import { ownStatusDiffers } from "../conditions.ts";
import {
  adoptedClusterOf,
  type CacheSnapshot,
  type Controller,
  type Moment,
  NOTHING,
  type Plan,
} from "../runtime/index.ts";
import { storagesOf, storagesStatus } from "./storages.ts";

/** Lists the storages in use in `Cluster.status`, so that CRD validation can reject removing or relocating them. */
export function storagesController(): Controller<never, Record<never, never>> {
  return {
    name: "storages",
    reads: {
      clusters: true,
      configMaps: true,
      guests: (guest) => (guest !== undefined && hadDisks(guest) ? [...storagesOf(guest)].join() : ""),
    },
    gather: {},
    plan: planStorages,
  };
}

export function planStorages(
  { clusters, config, guests }: Pick<CacheSnapshot, "clusters" | "config" | "guests">,
  _: undefined,
  { wallMs }: Pick<Moment, "wallMs">,
): Plan<never, Record<never, never>> {
  const cluster = adoptedClusterOf({ clusters, config });
  // Write `status.storages` only once the Cluster has adopted its hosts. The write makes the storages' paths and
  // datasets immutable, and a user who recreated the Cluster may still need to correct them.
  if (cluster === undefined) return { work: NOTHING };
  const status = storagesStatus(cluster, guests.filter(hadDisks), rfc3339(wallMs));
  const isSo = !ownStatusDiffers(cluster.status, status, ["storages"], [STORAGE_IN_USE]);
  return {
    work: isSo ? NOTHING : applyStatus(CLUSTERS, { metadata: identityOf(cluster), status }, MANAGERS.storages),
  };
}
