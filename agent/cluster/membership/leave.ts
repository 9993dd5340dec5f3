import { type Cluster, type ClusterNode, isLeaving } from "../../../crds/index.ts";

/**
 * Whether this host must leave corosync, because its ClusterNode is being deleted or detached. Deleting the whole
 * Cluster does not make its hosts leave.
 * @param admitted whether the corosync ConfigMap still admits this node; undefined if there is no ConfigMap
 */
export function mustLeave(
  node: ClusterNode,
  cluster: Pick<Cluster, "metadata"> | undefined,
  admitted: boolean | undefined,
): boolean {
  if (cluster === undefined || cluster.metadata.deletionTimestamp !== undefined) return false;
  return isLeaving(node) && admitted === false;
}
