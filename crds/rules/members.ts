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

/** Whether every ClusterNode is being deleted. The controllers then remove no host. */
export function nobodyStays(nodes: readonly ClusterNode[]): boolean {
  return nodes.length > 0 && nodes.every(({ metadata }) => metadata.deletionTimestamp !== undefined);
}

/** `kubectl delete -f` and GitOps tools delete the ClusterNodes one by one. Each may be the first of all for this long. */
const DELETION_SPREAD_MS = 5_000;

/** Whether the ClusterNode was deleted so recently that all others may follow. No guest or copy is touched meanwhile. */
export function isJustDeleted({ metadata }: ClusterNode, wallMs: number): boolean {
  return Math.abs(wallMs - Date.parse(metadata.deletionTimestamp ?? "")) < DELETION_SPREAD_MS;
}

/** Whether guests and copies must move off the node. */
export function isBeingRemoved(node: ClusterNode, nodes: readonly ClusterNode[]): boolean {
  return isLeaving(node) && !nobodyStays(nodes);
}
