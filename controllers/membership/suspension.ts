/**
 * Suspends a Cluster whose ClusterNodes are all deleted, as by `kubectl delete -f` on a folder. Pure.
 *
 * Admission cannot refuse that: each single deletion is also the way to remove a host. A deletion cannot be withdrawn
 * either, so the objects must go before they can be applied again. Meanwhile the published configuration names no
 * Cluster as its owner. Controllers and agents then act as if the Cluster were deleted too: no host leaves, and no
 * guest starts, stops or fails over.
 */
import { type Cluster, stableUid } from "../../crds/index.ts";
import type { Decision, Published } from "./rollout-types.ts";

function suspendedOwner({ metadata }: Cluster): string {
  return `${metadata.uid}-suspended`;
}

export function isSuspended(cluster: Cluster, published: Published | undefined): boolean {
  return published?.cluster === suspendedOwner(cluster);
}

/** The step that suspends the Cluster. Undefined if it has no hosts, so that its deleted ClusterNodes may go. */
export function suspension(cluster: Cluster, published: Published | undefined): Decision | undefined {
  const { uid } = cluster.metadata;
  if (published === undefined || (published.cluster ?? uid) !== uid) return undefined;
  return {
    step: "Suspend",
    reason: "all ClusterNodes were deleted; hosts and guests stay as they are, without HA, until you apply them again",
    publish: { ...published, cluster: suspendedOwner(cluster), origin: stableUid(cluster) },
  };
}
