/** The fingerprints of a peer's trust roots, and their revocation. */
import { X509Certificate } from "node:crypto";

/** SHA-256 in hexadecimal, of each certificate in the texts. Invalid certificates are skipped. */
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
 * The key of the Cluster annotation that revokes a CA. It is not on the ClusterPeer, which a manifest can recreate.
 * crds/admission/revocations.yaml protects it.
 */
export function revocationOf(fingerprint: string): string {
  return `revoked.quorate.dev/${shortFingerprint(fingerprint)}`;
}

/** Filters out the trust roots that the Cluster's annotations revoke. */
export function withoutRevoked(roots: readonly string[], annotations: Readonly<Record<string, string>> = {}): string[] {
  return roots.filter((root) => !fingerprintsOf([root]).some((each) => revocationOf(each) in annotations));
}
