/** The key of corosync as agents and controllers speak of it: by its fingerprint, or encrypted to the controllers. */
import { createHash, generateKeyPairSync } from "node:crypto";
import type { Recipient } from "./hpke.ts";

export type { Recipient } from "./hpke.ts";

/** Loaded only when a key was lost, which most processes never see. */
const hpke = () => import("./hpke.ts");

export function makeRecipient(): Recipient {
  const { publicKey, privateKey } = generateKeyPairSync("x25519");
  const { x = "" } = publicKey.export({ format: "jwk" });
  return { publicKey: Buffer.from(x, "base64url").toString("base64"), privateKey };
}

/** SHA-256 in hex. The key is random and long enough that this reveals nothing of it. */
export function fingerprintOf(key: Uint8Array): string {
  return createHash("sha256").update(key).digest("hex");
}

/**
 * @param namespace of the cluster
 * @param recipient public key, as `Cluster.status.keyRecipient` has it
 * @returns base64, for `ClusterNode.status.corosync.sealedKey`
 */
export async function sealKey(key: Uint8Array, namespace: string, recipient: string): Promise<string> {
  return (await hpke()).seal(key, recipient, contextOf(namespace));
}

/** @returns undefined when it was not encrypted to this recipient, or for another cluster */
export async function openKey(sealed: string, namespace: string, recipient: Recipient): Promise<Buffer | undefined> {
  return (await hpke()).open(sealed, recipient, contextOf(namespace));
}

const contextOf = (namespace: string) => ({ info: "quorate: key of corosync", aad: namespace });
