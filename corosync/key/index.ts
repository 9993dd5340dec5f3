/** The key of corosync as agents and controllers speak of it: by its fingerprint, or encrypted to the controllers. */
import { createHash } from "node:crypto";
import { open, type Recipient, seal } from "./hpke.ts";

export { makeRecipient, type Recipient } from "./hpke.ts";

/** SHA-256 in hex. The key is random and long enough that this reveals nothing of it. */
export function fingerprintOf(key: Uint8Array): string {
  return createHash("sha256").update(key).digest("hex");
}

/**
 * @param namespace of the cluster
 * @param recipient public key, as `Cluster.status.keyRecipient` has it
 * @returns base64, for `ClusterNode.status.corosync.sealedKey`
 */
export function sealKey(key: Uint8Array, namespace: string, recipient: string): string {
  return seal(key, recipient, contextOf(namespace));
}

/** @returns undefined when it was not encrypted to this recipient, or for another cluster */
export function openKey(sealed: string, namespace: string, recipient: Recipient): Buffer | undefined {
  return open(sealed, recipient, contextOf(namespace));
}

const contextOf = (namespace: string) => ({ info: "quorate: key of corosync", aad: namespace });
