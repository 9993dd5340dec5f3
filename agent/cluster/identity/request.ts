/**
 * Generates a node's TLS key and its certificate signing request. This module is imported on demand: `@peculiar/x509`
 * takes megabytes of memory, and an agent with a valid certificate does not need it.
 */
import { webcrypto } from "node:crypto";
import "reflect-metadata";
import * as x509 from "@peculiar/x509";

const CURVE = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" } as const;

export interface CertificateRequest {
  readonly pem: string;
  /** The private key, as PKCS #8 PEM. */
  readonly keyPem: string;
}

/**
 * Creates a certificate request for a node's agent.
 * @param addresses IP addresses to include as subject alternative names, besides the node's name
 */
export async function certificateRequest(
  node: string,
  namespace: string,
  addresses: readonly string[],
): Promise<CertificateRequest> {
  const keys = await webcrypto.subtle.generateKey(CURVE, true, ["sign", "verify"]);
  const request = await x509.Pkcs10CertificateRequestGenerator.create({
    name: [{ CN: [node] }, { O: [`quorate:${namespace}`] }],
    keys,
    signingAlgorithm: CURVE,
    extensions: [
      new x509.SubjectAlternativeNameExtension([
        { type: "dns", value: node },
        ...addresses.map((value) => ({ type: "ip" as const, value })),
      ]),
    ],
  });
  const exported = await webcrypto.subtle.exportKey("pkcs8", keys.privateKey);
  return { pem: request.toString("pem"), keyPem: x509.PemConverter.encode(exported, "PRIVATE KEY") };
}
