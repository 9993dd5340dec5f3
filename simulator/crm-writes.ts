/** Classifies the CRM's API writes, such as taking a Lease, so that a scenario can crash it after a given one. */
import { CLUSTER_NODES, CRM_HOLDER, GUESTS, type Guest, HA_RESOURCES } from "../crds/index.ts";
import { LEASES, type Lease, leaseHolder } from "../lib/kube/index.ts";
import type { StoreWrite } from "./api/memory-api.ts";

export type CrmWriteName = "takeLease" | "releaseLease" | "setNodeOwner" | "removeLock" | "setService" | "setNode";

/** Names the CRM action behind an API write, such as "takeLease". Undefined if the CRM did not make the write. */
export function crmWriteOf({ type, before, after, manager }: StoreWrite): CrmWriteName | undefined {
  if (before === undefined || after === undefined) return undefined;
  if (type.plural === LEASES.plural) {
    const [was, is] = [leaseHolder(before as Lease), leaseHolder(after as Lease)];
    if (was === is || (was !== CRM_HOLDER && is !== CRM_HOLDER)) return undefined;
    return is === CRM_HOLDER ? "takeLease" : "releaseLease";
  }
  if (manager !== MANAGER) return undefined;
  if (type.plural === HA_RESOURCES.plural) return "setService";
  if (type.plural === CLUSTER_NODES.plural) return "setNode";
  if (type.plural !== GUESTS.plural) return undefined;
  return (before as Guest).status?.nodeName === (after as Guest).status?.nodeName ? "removeLock" : "setNodeOwner";
}

const MANAGER = "quorate-ha";
