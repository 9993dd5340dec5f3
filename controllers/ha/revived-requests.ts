/** Withdraws what an etcd restore may have revived: power-off confirmations, and requests that destroy data. */
import {
  BACKUPS,
  CLUSTER_NODES,
  type ClusterNode,
  DISK_INVENTORIES,
  GUEST_SNAPSHOTS,
  type GuestSnapshot,
  HOST_OFF_ANNOTATION,
  MANAGERS,
  RECOVERY_POINTS,
  requestsPromotionOrDiscard,
  requestsRemoval,
  requestsRollback,
  WITHDRAWN_REQUEST_ANNOTATION,
} from "../../crds/index.ts";
import { type KubeApi, type KubeObject, patch, type ResourceType, remove, type Write } from "../../lib/kube/index.ts";
import { execute } from "../runtime/index.ts";

const NO_REMOVALS = { spec: { remove: null, removeLeftovers: null } };

/**
 * Requests that are whole objects, such as Restores or deleted jobs, need no write: `predatesRestore` refuses them.
 * @returns the ClusterNodes afterwards. A status write based on cached ones would undo the withdrawal
 */
export async function withdrawRevivedRequests(
  { client, namespace }: { readonly client: KubeApi; readonly namespace: string },
  signal: AbortSignal,
): Promise<readonly ClusterNode[]> {
  const list = async <T extends KubeObject>(type: ResourceType<T>) =>
    (await client.list(type, { namespace, signal })).items;
  const [nodes, snapshots, inventories, points, backups] = await Promise.all([
    list(CLUSTER_NODES),
    list(GUEST_SNAPSHOTS),
    list(DISK_INVENTORIES),
    list(RECOVERY_POINTS),
    list(BACKUPS),
  ]);
  const writes = [
    ...nodes.flatMap(withdrawnConfirmation),
    ...snapshots.filter(requestsRollback).map(withdrawnRollback),
    ...inventories
      .filter(requestsRemoval)
      .map(({ metadata }) => patch(DISK_INVENTORIES, metadata, NO_REMOVALS, MANAGERS.ha)),
    // Agents create these objects again, as Kept, if their data exist.
    ...points.filter(requestsPromotionOrDiscard).map((point) => remove(RECOVERY_POINTS, point)),
    ...backups.filter(({ spec }) => spec.state === "Discarded").map((backup) => remove(BACKUPS, backup)),
  ];
  for (const write of writes) await execute(client, write, { signal });
  return list(CLUSTER_NODES);
}

function withdrawnConfirmation({ metadata, status }: ClusterNode): Write[] {
  const clearHostOff = { metadata: { annotations: { [HOST_OFF_ANNOTATION]: null } } };
  const proof = { status: { fence: { lastFence: { proof: null } } } };
  return [
    ...(metadata.annotations?.[HOST_OFF_ANNOTATION] ? [patch(CLUSTER_NODES, metadata, clearHostOff, MANAGERS.ha)] : []),
    ...(status?.fence?.lastFence?.proof ? [patch(CLUSTER_NODES, metadata, proof, MANAGERS.ha, "status")] : []),
  ];
}

function withdrawnRollback({ metadata, spec }: GuestSnapshot): Write {
  const annotations = { [WITHDRAWN_REQUEST_ANNOTATION]: `${spec.restoreRequest}` };
  return patch(GUEST_SNAPSHOTS, metadata, { metadata: { annotations } }, MANAGERS.ha);
}
