/** Which nodes leave their cluster: one rule for all controllers. */
import type { ClusterNode } from "../types.ts";

/** The object is being deleted, or its host is being separated from the cluster. */
export function isLeaving({ metadata, spec }: Pick<ClusterNode, "metadata" | "spec">): boolean {
  return metadata.deletionTimestamp !== undefined || spec.detach !== undefined;
}

/**
 * All ClusterNodes are being deleted. That would take the cluster apart host by host, its guests first. So none of them
 * leaves.
 */
export function nobodyStays(nodes: readonly ClusterNode[]): boolean {
  return nodes.length > 1 && nodes.every(({ metadata }) => metadata.deletionTimestamp !== undefined);
}
