/** Invalidates power-off confirmations after an etcd restore, because the hosts may have returned since. Pure. */
import { CLUSTER_NODES, type ClusterNode, HOST_OFF_ANNOTATION, MANAGERS } from "../../crds/index.ts";
import { patch, type Write } from "../../lib/kube/index.ts";

/** The writes that remove `HOST_OFF_ANNOTATION` and `status.fence.lastFence.proof` from all ClusterNodes. */
export function withdrawnConfirmations(nodes: readonly ClusterNode[]): Write[] {
  return nodes.flatMap(({ metadata, status }) => {
    const clearHostOff = { metadata: { annotations: { [HOST_OFF_ANNOTATION]: null } } };
    const proof = { status: { fence: { lastFence: { proof: null } } } };
    return [
      ...(metadata.annotations?.[HOST_OFF_ANNOTATION]
        ? [patch(CLUSTER_NODES, metadata, clearHostOff, MANAGERS.ha)]
        : []),
      ...(status?.fence?.lastFence?.proof ? [patch(CLUSTER_NODES, metadata, proof, MANAGERS.ha, "status")] : []),
    ];
  });
}
