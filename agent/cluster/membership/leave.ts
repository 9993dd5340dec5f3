import { type Cluster, type ClusterNode, isLeaving } from "../../../crds/index.ts";

/**
 * Whether this host must leave its cluster: its ClusterNode is being deleted or detached, and the controllers have
 * removed it from corosync.conf. If the whole Cluster or namespace is being deleted, the host's corosync keeps running.
 * @param admitted whether the corosync ConfigMap admits this node; undefined if there is no ConfigMap
 */
export function mustLeave(
  node: ClusterNode,
  cluster: Pick<Cluster, "metadata"> | undefined,
  admitted: boolean | undefined,
): boolean {
  if (cluster === undefined || cluster.metadata.deletionTimestamp !== undefined) return false;
  return isLeaving(node) && admitted === false;
}
