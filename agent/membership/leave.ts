import { type Cluster, type ClusterNode, isLeaving } from "../../crds/index.ts";

/**
 * Whether this host must leave its cluster: its ClusterNode is being deleted or detached, it is no longer in the
 * configuration, and the cluster continues without it. If the whole Cluster or namespace is being deleted, the host
 * stays as it is.
 * @param admitted as the published configuration says; undefined when there is none
 */
export function isToLeave(
  node: ClusterNode,
  cluster: Pick<Cluster, "metadata"> | undefined,
  admitted: boolean | undefined,
): boolean {
  if (cluster === undefined || cluster.metadata.deletionTimestamp !== undefined) return false;
  return isLeaving(node) && admitted === false;
}
