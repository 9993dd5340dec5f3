/**
 * A backup may say that a host is off which has come back since. So no such word outlives a restore of the store. Pure.
 */
import { CLUSTER_NODES, type ClusterNode, HOST_OFF_ANNOTATION, MANAGERS } from "../../crds/index.ts";
import { patch, type Write } from "../../lib/kube/index.ts";

/** Takes back what a person has confirmed, and the proofs of earlier fences. */
export function withdrawnConfirmations(nodes: readonly ClusterNode[]): Write[] {
  return nodes.flatMap(({ metadata, status }) => {
    const word = { metadata: { annotations: { [HOST_OFF_ANNOTATION]: null } } };
    const proof = { status: { fence: { lastFence: { proof: null } } } };
    return [
      ...(metadata.annotations?.[HOST_OFF_ANNOTATION] ? [patch(CLUSTER_NODES, metadata, word, MANAGERS.ha)] : []),
      ...(status?.fence?.lastFence?.proof ? [patch(CLUSTER_NODES, metadata, proof, MANAGERS.ha, "status")] : []),
    ];
  });
}
