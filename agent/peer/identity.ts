import type { PeerCertificate, TLSSocket } from "node:tls";
import { QuorateError } from "../../lib/errors.ts";

/** A node's TLS credentials in PEM. The certificate's common name is the node name; a cluster has one CA. */
export interface TlsIdentity {
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
}

/** The TLS settings of client and server: TLS 1.3 only, with the fastest cipher first. */
export const TLS_SETTINGS = {
  minVersion: "TLSv1.3",
  maxVersion: "TLSv1.3",
  ciphers: "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384",
} as const;

/** The node name in the other side's verified certificate. @throws QuorateError NotAMember if there is none */
export function peerNode(socket: TLSSocket): string {
  const node = socket.authorized ? commonName(socket.getPeerCertificate()) : undefined;
  if (node === undefined) {
    throw new QuorateError("NotAMember", "the peer has no certificate of this cluster that names a node");
  }
  return node;
}

/** The certificate's common name (CN), if it has exactly one. */
export function commonName(certificate: PeerCertificate): string | undefined {
  const name: unknown = certificate.subject?.CN;
  return typeof name === "string" && name !== "" ? name : undefined;
}
