/** Decides whether the creator of a CertificateSigningRequest may get a node's TLS certificate. Pure. */

import { agentUserOf } from "../../crds/index.ts";
import type { ParsedRequest } from "./authority.ts";

/** Who created a CertificateSigningRequest. The API server fills this in, so it cannot be forged. */
export interface Requester {
  readonly username: string;
  /** The node of the pod that the requester's token is bound to, if any. */
  readonly boundNode: string | undefined;
}

/**
 * Why a CSR is denied, or undefined if it was created by the agent of the node in its subject. With this check, a token
 * stolen from one node cannot obtain another node's certificate.
 * @param releaseNamespace the namespace of the agents' service account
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
  if (username === agentUserOf(asked.namespace, asked.node)) return undefined;
  return `user "${username}" is not the agent of node "${asked.node}" in namespace "${asked.namespace}"`;
}
