/** Which nodes leave their cluster: one rule for all controllers. */
import type { ClusterNode } from "../types.ts";

/** The object is being deleted, or its host is being separated from the cluster. */
export function isLeaving({ metadata, spec }: Pick<ClusterNode, "metadata" | "spec">): boolean {
  return metadata.deletionTimestamp !== undefined || spec.detach !== undefined;
}

/** Whether all of several ClusterNodes are being deleted. None is removed then: that would dismantle the cluster. */
export function nobodyStays(nodes: readonly ClusterNode[]): boolean {
  return nodes.length > 1 && nodes.every(({ metadata }) => metadata.deletionTimestamp !== undefined);
}
