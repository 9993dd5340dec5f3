/**
 * Hybrid Public Key Encryption, RFC 9180: a text that only the holder of one private key can read. Base mode, one text
 * for each ephemeral key, with DHKEM(X25519, HKDF-SHA256), HKDF-SHA256 and ChaCha20-Poly1305.
 */
import type { KeyObject } from "node:crypto";
import { Chacha20Poly1305 } from "@hpke/chacha20poly1305";
import { CipherSuite, DhkemX25519HkdfSha256, HkdfSha256 } from "@hpke/core";

export interface Recipient {
  /** Base64, 32 bytes. */
  readonly publicKey: string;
  readonly privateKey: KeyObject;
}

/** Both sides must name the same. */
export interface Context {
  /** What the text is for. */
  readonly info: string;
  /** What it belongs to. */
  readonly aad: string;
}

const suite = new CipherSuite({
  kem: new DhkemX25519HkdfSha256(),
  kdf: new HkdfSha256(),
  aead: new Chacha20Poly1305(),
});

/**
 * @param recipient public key in base64
 * @returns base64 of the ephemeral public key and the encrypted text
 * @throws Error when the recipient is no public key
 */
export async function seal(text: Uint8Array, recipient: string, { info, aad }: Context): Promise<string> {
  const recipientPublicKey = await suite.kem.deserializePublicKey(own(Buffer.from(recipient, "base64")));
  const { enc, ct } = await suite.seal({ recipientPublicKey, info: own(info) }, own(text), own(aad));
  return Buffer.concat([Buffer.from(enc), Buffer.from(ct)]).toString("base64");
}

/** @returns undefined when the text is not for this recipient and context, or was changed */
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

/** A copy in memory of its own: a small Buffer is a view of a shared pool. */
function own(bytes: Uint8Array | string): ArrayBuffer {
  return new Uint8Array(typeof bytes === "string" ? Buffer.from(bytes) : bytes).buffer;
}
