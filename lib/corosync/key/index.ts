/** Lets agents report their corosync key without exposing it: as a fingerprint, or encrypted to the controllers. */
import { createHash, generateKeyPairSync } from "node:crypto";
import type { Recipient } from "./hpke.ts";

export type { Recipient } from "./hpke.ts";

/** Settles when the queued encryption has ended. The simulator stops its clock meanwhile. */
export let pendingEncryption: Promise<unknown> | undefined;

/** Loads the encryption library on demand, since only a lost corosync key needs it. Calls take turns. */
function withHpke<T>(work: (hpke: typeof import("./hpke.ts")) => Promise<T>): Promise<T> {
  const result = Promise.resolve(pendingEncryption).then(async () => work(await import("./hpke.ts")));
  const ended: Promise<void> = Promise.allSettled([result]).then(() => {
    if (pendingEncryption === ended) pendingEncryption = undefined;
  });
  pendingEncryption = ended;
  return result;
}

export function makeRecipient(): Recipient {
  const { publicKey, privateKey } = generateKeyPairSync("x25519");
  const { x = "" } = publicKey.export({ format: "jwk" });
  return { publicKey: Buffer.from(x, "base64url").toString("base64"), privateKey };
}

/** The SHA-256 of a corosync key, in hex. It is safe to publish, because the key is long and random. */
export function fingerprintOf(key: Uint8Array): string {
  return createHash("sha256").update(key).digest("hex");
}

/**
 * Encrypts a cluster's corosync key, so that only the controllers can read it.
 * @param recipient the public key from `Cluster.status.keyRecipient`
 * @returns base64, for `ClusterNode.status.corosync.sealedKey`
 */
export async function sealKey(key: Uint8Array, namespace: string, recipient: string): Promise<string> {
  return withHpke((hpke) => hpke.seal(key, recipient, contextOf(namespace)));
}

/** Decrypts a corosync key. Undefined if it was encrypted to another recipient, or for another cluster. */
export async function openKey(sealed: string, namespace: string, recipient: Recipient): Promise<Buffer | undefined> {
  return withHpke((hpke) => hpke.open(sealed, recipient, contextOf(namespace)));
}

const contextOf = (namespace: string) => ({ info: "quorate: key of corosync", aad: namespace });
