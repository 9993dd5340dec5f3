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
  REPLICATION_JOBS,
  type ReplicationJob,
  requestsCopyRemoval,
  requestsPromotionOrDiscard,
  requestsRemoval,
  requestsRollback,
  UNSELECTED_ANNOTATION,
  WITHDRAWN_REQUEST_ANNOTATION,
} from "../../crds/index.ts";
import { type KubeApi, type KubeObject, patch, type ResourceType, remove, type Write } from "../../lib/kube/index.ts";
import { execute } from "../runtime/index.ts";

const NO_REMOVALS = { spec: { remove: null, removeLeftovers: null } };

/**
 * Requests that are whole objects, such as Restores, need no write: `predatesRestore` refuses them.
 * @returns the ClusterNodes afterwards. A status write based on cached ones would undo the withdrawal
 */
export async function withdrawRevivedRequests(
  { client, namespace }: { readonly client: KubeApi; readonly namespace: string },
  signal: AbortSignal,
): Promise<readonly ClusterNode[]> {
  const list = async <T extends KubeObject>(type: ResourceType<T>) =>
    (await client.list(type, { namespace, signal })).items;
  const [nodes, snapshots, inventories, points, backups, jobs] = await Promise.all([
    list(CLUSTER_NODES),
    list(GUEST_SNAPSHOTS),
    list(DISK_INVENTORIES),
    list(RECOVERY_POINTS),
    list(BACKUPS),
    list(REPLICATION_JOBS),
  ]);
  const writes = [
    ...nodes.flatMap(withdrawnConfirmation),
    ...snapshots.filter(requestsRollback).map(withdrawnRollback),
    ...inventories
      .filter(requestsRemoval)
      .map(({ metadata }) => patch(DISK_INVENTORIES, metadata, NO_REMOVALS, MANAGERS.ha)),
    ...jobs.flatMap(withdrawnCopyRemoval),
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

/** Keeps a deleted job's copies, and restarts the delay after which a policy deletes an unselected guest's job. */
function withdrawnCopyRemoval(job: ReplicationJob): Write[] {
  const change = (fields: object) => [patch(REPLICATION_JOBS, job.metadata, fields, MANAGERS.ha)];
  if (requestsCopyRemoval(job)) return change({ spec: { removalPolicy: "Keep" } });
  if (job.metadata.annotations?.[UNSELECTED_ANNOTATION] === undefined) return [];
  return change({ metadata: { annotations: { [UNSELECTED_ANNOTATION]: null } } });
}

function withdrawnRollback({ metadata, spec }: GuestSnapshot): Write {
  const annotations = { [WITHDRAWN_REQUEST_ANNOTATION]: `${spec.restoreRequest}` };
  return patch(GUEST_SNAPSHOTS, metadata, { metadata: { annotations } }, MANAGERS.ha);
}
