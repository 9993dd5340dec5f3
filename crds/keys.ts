/**
 * Names of the Secrets with the clusters' keys. They are in Quorate's own namespace, so that access to Secrets in a
 * cluster's namespace does not expose them (docs/internals/design-notes.md).
 */

/** The Secret with each cluster's corosync key (keyed by namespace) and QDevice credentials. For the controllers only. */
export const COROSYNC_KEYS = "quorate-corosync-keys";

/** The Secret with a copy of one cluster's entries of COROSYNC_KEYS, which its hosts can read. */
export function hostKeysOf(namespace: string): string {
  return `quorate-keys.${namespace}`;
}

/** The Kubernetes user of an agent that runs on its host with a client certificate. */
export function agentUserOf(namespace: string, node: string): string {
  return `quorate:agent:${namespace}:${node}`;
}

/** The ServiceAccount as which an agent in a pod reads Secrets. Namespaces have no dots, so the name is unambiguous. */
export function hostAccountOf(namespace: string, node: string): string {
  return `quorate-host.${namespace}.${node}`;
}

/**
 * The Secret with the certificate authority of every cluster, under `<namespace>.crt` and `<namespace>.key`. For the
 * controllers only.
 */
export const AUTHORITIES = "quorate-authorities";

/** The Secret with the TLS credentials of the chart's corosync-qnetd: `ca.crt` (PEM) and `qnetd.p12`. */
export const QNETD = "quorate-qnetd";

/** The fixed password that tools require for PKCS #12 files. Only the enclosing Secret protects them. */
export const IDENTITY_PASSWORD = "quorate";

/**
 * The entries of COROSYNC_KEYS with a cluster's credentials for corosync-qnetd. Namespace names have no dots, so these
 * cannot collide with other entries.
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
 * The entry of the ConfigMap `quorate-corosync` that identifies the authkey that hosts must use (`WantedKey` as JSON).
 * Without it, hosts use their namespace's entry in the Secret `COROSYNC_KEYS`.
 */
export const WANTED_KEY = "key";

/** The corosync key that hosts should have. Fingerprints are SHA-256 in hex. */
export interface WantedKey {
  /** The fingerprint of the key for /etc/corosync/authkey. */
  readonly fingerprint: string;
  /** Incremented when the corosync key changes. Agents report the revision that they have applied. */
  readonly revision: number;
  /** During a rotation: the fingerprint of the old key, which hosts replace without restarting corosync. */
  readonly replaces?: string;
  /** The corosync config_version that introduced this authkey. Hosts on an older version may use another key. */
  readonly configVersion?: number;
}

/** The entry of COROSYNC_KEYS with the new key during a rotation. It cannot collide with a namespace name. */
export function nextKeyOf(namespace: string): string {
  return `${namespace}.next`;
}
