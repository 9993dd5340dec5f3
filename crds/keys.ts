/**
 * The place of the clusters' keys: two Secrets in the namespace in which Quorate is installed, with an entry for each
 * cluster. So people who may read Secrets in a cluster's namespace cannot read them (docs/internals/design-notes.md).
 */

/**
 * The Secret with the corosync key of every cluster, under the cluster's namespace, and `qdeviceEntries`. Agents may
 * read it.
 */
export const COROSYNC_KEYS = "quorate-corosync-keys";

/**
 * The Secret with the certificate authority of every cluster, under `<namespace>.crt` and `<namespace>.key`. For the
 * controllers only.
 */
export const AUTHORITIES = "quorate-authorities";

/**
 * The Secret with what the corosync-qnetd of the chart needs: `ca.crt` (PEM), and `qnetd.p12`, its certificate with the
 * key.
 */
export const QNETD = "quorate-qnetd";

/** Tools want a password for PKCS #12 files. It keeps nothing secret, the Secrets with the files do. */
export const IDENTITY_PASSWORD = "quorate";

/**
 * Entries of COROSYNC_KEYS with which the hosts of a cluster sign in at a corosync-qnetd. Names of namespaces have no
 * dot.
 */
export function qdeviceEntries(
  namespace: string,
  clusterName: string,
): { /** PKCS #12. */ readonly identity: string /** Its authority, PEM. */; readonly authority: string } {
  return { identity: `${namespace}.${clusterName}.p12`, authority: `${namespace}.${clusterName}.crt` };
}

/** In the data of the ConfigMap `quorate-corosync`: the namespace of the Secret with the keys. */
export const KEYS_NAMESPACE = "keysNamespace";

/**
 * In the same data: the key that hosts are to have, as JSON of `WantedKey`. Without it, they take the one under the
 * cluster's namespace.
 */
export const WANTED_KEY = "key";

/** Fingerprints are SHA-256 in hex. */
export interface WantedKey {
  /** Of the key that every host is to have in /etc/corosync/authkey. */
  readonly fingerprint: string;
  /** Grows with each change of the fingerprint. Agents report the one that they have followed. */
  readonly revision: number;
  /** A host with this one replaces it at once, while its corosync runs on. Only there while the key is rotated. */
  readonly replaces?: string;
  /**
   * The configuration with which members loaded the key. With an older one, corosync may still run with another key.
   */
  readonly configVersion?: number;
}

/** In the Secret with the corosync keys: the key that a cluster changes to. Names of namespaces have no dot. */
export function nextKeyOf(namespace: string): string {
  return `${namespace}.next`;
}
