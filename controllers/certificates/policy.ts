/** Who may have which certificate. Pure. */
import type { ParsedRequest } from "./authority.ts";

/** Who created a CertificateSigningRequest. The API server fills this in, so it cannot be forged. */
export interface Requester {
  readonly username: string;
  /** The node of the pod that the requester's token is bound to, if any. */
  readonly boundNode: string | undefined;
}

/**
 * Checks that the request was made by the agent of the node that it names. Returns the reason when it was not, else
 * undefined. So a stolen token gives the identity of its own node and of no other.
 * @param releaseNamespace where the agents' service account is
 */
export function refusalOf(
  asked: ParsedRequest,
  { username, boundNode }: Requester,
  releaseNamespace: string,
): string | undefined {
  if (username === `system:serviceaccount:${releaseNamespace}:quorate-agent`) {
    if (boundNode === asked.node) return undefined;
    const where = boundNode === undefined ? "a token that is bound to no node" : `a pod on node "${boundNode}"`;
    return `${where} may not have the identity of node "${asked.node}"`;
  }
  if (username === `quorate:agent:${asked.namespace}:${asked.node}`) return undefined;
  return `user "${username}" is not the agent of node "${asked.node}" in namespace "${asked.namespace}"`;
}
