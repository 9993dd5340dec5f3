import { type ClusterNode, HOST_OFF_ANNOTATION } from "../crds/index.ts";
import { type Lease, leaseTerm } from "../lib/kube/index.ts";

/** Whether a user confirmed that the node's host is off. A confirmation expires when the Lease changes holder. */
export function hasOffConfirmation(node: ClusterNode | undefined, lease: Lease): boolean {
  return node?.metadata.annotations?.[HOST_OFF_ANNOTATION] === leaseTerm(lease);
}
