/**
 * Hybrid Public Key Encryption (RFC 9180) in base mode, with one message for each ephemeral key. The suite is
 * DHKEM(X25519, HKDF-SHA256), HKDF-SHA256 and ChaCha20-Poly1305.
 */
import type { KeyObject } from "node:crypto";
import { Chacha20Poly1305 } from "@hpke/chacha20poly1305";
import { CipherSuite, DhkemX25519HkdfSha256, HkdfSha256 } from "@hpke/core";

export interface Recipient {
  /** The 32-byte X25519 public key, in base64. */
  readonly publicKey: string;
  readonly privateKey: KeyObject;
}

/** Values that are bound to a ciphertext. Encryption and decryption must use the same ones. */
export interface Context {
  /** HPKE's application info, which names the message's purpose. */
  readonly info: string;
  /** Additional authenticated data, such as the cluster that the message belongs to. */
  readonly aad: string;
}

const suite = new CipherSuite({
  kem: new DhkemX25519HkdfSha256(),
  kdf: new HkdfSha256(),
  aead: new Chacha20Poly1305(),
});

/**
 * Encrypts a message to `recipient`, a public key in base64.
 * @returns base64 of the ephemeral public key and the ciphertext
 * @throws Error if the public key is invalid
 */
export async function seal(text: Uint8Array, recipient: string, { info, aad }: Context): Promise<string> {
  const recipientPublicKey = await suite.kem.deserializePublicKey(own(Buffer.from(recipient, "base64")));
  const { enc, ct } = await suite.seal({ recipientPublicKey, info: own(info) }, own(text), own(aad));
  return Buffer.concat([Buffer.from(enc), Buffer.from(ct)]).toString("base64");
}

/** Decrypts a message. Undefined if it is for another recipient or context, or was tampered with. */
export async function open(sealed: string, recipient: Recipient, { info, aad }: Context): Promise<Buffer | undefined> {
  const { kem } = suite;
  const { d = "" } = recipient.privateKey.export({ format: "jwk" });
  const recipientKey = {
    privateKey: await kem.deserializePrivateKey(own(Buffer.from(d, "base64url"))),
    publicKey: await kem.deserializePublicKey(own(Buffer.from(recipient.publicKey, "base64"))),
  };
  const bytes = Buffer.from(sealed, "base64");
  const [enc, text] = [own(bytes.subarray(0, kem.encSize)), own(bytes.subarray(kem.encSize))];
  try {
    return Buffer.from(await suite.open({ recipientKey, enc, info: own(info) }, text, own(aad)));
  } catch {
    return undefined;
  }
}

/** Copies bytes into an ArrayBuffer for the HPKE library. A small Buffer's `.buffer` would be Node's whole pool. */
function own(bytes: Uint8Array | string): ArrayBuffer {
  return new Uint8Array(typeof bytes === "string" ? Buffer.from(bytes) : bytes).buffer;
}
