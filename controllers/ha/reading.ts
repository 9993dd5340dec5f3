import { CLUSTER_NODES, CLUSTERS, DISK_INVENTORIES, GUESTS, HA_RESOURCES } from "../../crds/index.ts";
import { QuorateError } from "../../lib/errors.ts";
import type { KubeApi } from "../../lib/kube/index.ts";
import type { ClusterObjects } from "./objects.ts";

/** The objects in whose statuses the CRM stores its state. */
export type OnRecord = Pick<ClusterObjects, "cluster" | "nodes" | "guests" | "resources">;

/**
 * Reads the objects directly from the API server. Watches lag independently, so the caches can show a state that never
 * existed.
 * @throws QuorateError ClusterGone
 */
export async function readOnRecord(
  client: Pick<KubeApi, "get" | "list">,
  { namespace, name }: { readonly namespace: string; readonly name: string },
  signal: AbortSignal,
): Promise<OnRecord> {
  const all = { namespace, signal };
  const [cluster, nodes, guests, resources] = await Promise.all([
    client.get(CLUSTERS, { namespace, name }, { signal }),
    client.list(CLUSTER_NODES, all),
    client.list(GUESTS, all),
    client.list(HA_RESOURCES, all),
  ]);
  if (cluster === undefined)
    throw new QuorateError("ClusterGone", `Cluster "${name}" is deleted; nothing is decided for it`);
  return { cluster, nodes: nodes.items, guests: guests.items, resources: resources.items };
}

/** Lists the DiskInventories, bypassing the cache. */
export async function readInventories(
  { client, namespace }: { readonly client: Pick<KubeApi, "list">; readonly namespace: string },
  signal: AbortSignal,
): Promise<Pick<ClusterObjects, "inventories">> {
  return { inventories: (await client.list(DISK_INVENTORIES, { namespace, signal })).items };
}
