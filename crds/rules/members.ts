/** Determines which ClusterNodes have joined their cluster, and which are being removed from it. */
import type { ClusterNode } from "../types.ts";

/** Whether corosync.conf lists the node. A ClusterNode may be declared long before its host exists. */
export function hasJoinedCluster(node: ClusterNode | undefined): boolean {
  return node?.status?.votes !== undefined;
}

/** Whether the node is leaving its cluster: the ClusterNode is being deleted, or has `spec.detach`. */
export function isLeaving({ metadata, spec }: Pick<ClusterNode, "metadata" | "spec">): boolean {
  return metadata.deletionTimestamp !== undefined || spec.detach !== undefined;
}

/** Whether every ClusterNode of a multi-node cluster is being deleted. The controllers then remove no host. */
export function nobodyStays(nodes: readonly ClusterNode[]): boolean {
  return nodes.length > 1 && nodes.every(({ metadata }) => metadata.deletionTimestamp !== undefined);
}

/** Whether guests and copies must move off the node. */
export function isBeingRemoved(node: ClusterNode, nodes: readonly ClusterNode[]): boolean {
  return isLeaving(node) && !nobodyStays(nodes);
}
