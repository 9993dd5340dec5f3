import { type Cluster, type ClusterNode, isLeaving } from "../../../crds/index.ts";

/**
 * Whether this host must leave its cluster: its ClusterNode is being deleted or detached, and it has been removed from
 * the configuration. If the whole Cluster or namespace is being deleted, the host stays as it is.
 * @param admitted whether the published configuration admits this node; undefined if none is published
 */
export function mustLeave(
  node: ClusterNode,
  cluster: Pick<Cluster, "metadata"> | undefined,
  admitted: boolean | undefined,
): boolean {
  if (cluster === undefined || cluster.metadata.deletionTimestamp !== undefined) return false;
  return isLeaving(node) && admitted === false;
}
