/** Fingerprints and revocation of trust roots: the CA certificates that authenticate a peer cluster. */
import { X509Certificate } from "node:crypto";

/** The hexadecimal SHA-256 fingerprint of each valid certificate in these PEM bundles. */
export function fingerprintsOf(roots: readonly string[] = []): string[] {
  return roots
    .flatMap((text) => text.split(/(?=-----BEGIN CERTIFICATE-----)/))
    .flatMap((pem) => {
      try {
        return new X509Certificate(pem).fingerprint256.replaceAll(":", "").toLowerCase();
      } catch {
        return [];
      }
    });
}

/** A prefix of the fingerprint, for administrators to compare by eye. */
export function shortFingerprint(fingerprint: string): string {
  return fingerprint.slice(0, 24);
}

/**
 * The key of the annotation that revokes a peer's CA certificate. It is set on the Cluster, so that it survives
 * recreating the ClusterPeer from an old manifest. crds/admission/revocations.yaml protects the annotation.
 */
export function revocationOf(fingerprint: string): string {
  return `revoked.quorate.dev/${shortFingerprint(fingerprint)}`;
}

/** Filters out the CA certificates of a peer that the Cluster's annotations revoke. */
export function withoutRevoked(roots: readonly string[], annotations: Readonly<Record<string, string>> = {}): string[] {
  return roots.filter((root) => !fingerprintsOf([root]).some((each) => revocationOf(each) in annotations));
}
