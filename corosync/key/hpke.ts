/**
 * Hybrid Public Key Encryption, RFC 9180: a text that only the holder of one private key can read. Base mode, one text for each ephemeral key,
 * with DHKEM(X25519, HKDF-SHA256), HKDF-SHA256 and ChaCha20-Poly1305. Node has the primitives, and not their composition. The names are those of
 * the RFC.
 */
import {
  createCipheriv,
  createDecipheriv,
  createHmac,
  createPublicKey,
  diffieHellman,
  generateKeyPairSync,
  type KeyObject,
} from "node:crypto";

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

const KEM = Buffer.from([0x00, 0x20]);
const KEM_SUITE = Buffer.concat([Buffer.from("KEM"), KEM]);
const SUITE = Buffer.concat([Buffer.from("HPKE"), KEM, Buffer.from([0x00, 0x01, 0x00, 0x03])]);
const CIPHER = "chacha20-poly1305";
const TAG = { authTagLength: 16 };
const PUBLIC_KEY_BYTES = 32;
const NOTHING = Buffer.alloc(0);

export function makeRecipient(): Recipient {
  const { publicKey, privateKey } = generateKeyPairSync("x25519");
  return { publicKey: rawOf(publicKey).toString("base64"), privateKey };
}

/**
 * @param recipient public key in base64
 * @returns base64 of the ephemeral public key and the encrypted text
 * @throws Error when the recipient is no public key
 */
export function seal(text: Uint8Array, recipient: string, context: Context): string {
  const to = Buffer.from(recipient, "base64");
  const own = generateKeyPairSync("x25519");
  const enc = rawOf(own.publicKey);
  const secret = diffieHellman({ privateKey: own.privateKey, publicKey: publicKeyOf(to) });
  const { key, nonce } = schedule(secret, enc, to, context.info);
  const cipher = createCipheriv(CIPHER, key, nonce, TAG);
  cipher.setAAD(Buffer.from(context.aad), { plaintextLength: text.length });
  return Buffer.concat([enc, cipher.update(text), cipher.final(), cipher.getAuthTag()]).toString("base64");
}

/** @returns undefined when the text is not for this recipient and context, or was changed */
export function open(sealed: string, { publicKey, privateKey }: Recipient, context: Context): Buffer | undefined {
  const bytes = Buffer.from(sealed, "base64");
  const end = bytes.length - TAG.authTagLength;
  if (end < PUBLIC_KEY_BYTES) return undefined;
  const enc = bytes.subarray(0, PUBLIC_KEY_BYTES);
  const text = bytes.subarray(PUBLIC_KEY_BYTES, end);
  try {
    const secret = diffieHellman({ privateKey, publicKey: publicKeyOf(enc) });
    const { key, nonce } = schedule(secret, enc, Buffer.from(publicKey, "base64"), context.info);
    const cipher = createDecipheriv(CIPHER, key, nonce, TAG);
    cipher.setAAD(Buffer.from(context.aad), { plaintextLength: text.length });
    cipher.setAuthTag(bytes.subarray(end));
    return Buffer.concat([cipher.update(text), cipher.final()]);
  } catch {
    return undefined;
  }
}

/** ExtractAndExpand of the KEM, then KeySchedule without a pre-shared key. */
function schedule(dh: Buffer, enc: Buffer, recipient: Buffer, info: string): { key: Buffer; nonce: Buffer } {
  const prk = extract(KEM_SUITE, NOTHING, "eae_prk", dh);
  const shared = expand(KEM_SUITE, prk, "shared_secret", Buffer.concat([enc, recipient]), 32);
  const base = Buffer.concat([
    Buffer.from([0x00]),
    extract(SUITE, NOTHING, "psk_id_hash", NOTHING),
    extract(SUITE, NOTHING, "info_hash", Buffer.from(info)),
  ]);
  const secret = extract(SUITE, shared, "secret", NOTHING);
  return { key: expand(SUITE, secret, "key", base, 32), nonce: expand(SUITE, secret, "base_nonce", base, 12) };
}

/** LabeledExtract. */
function extract(suite: Buffer, salt: Buffer, label: string, text: Buffer): Buffer {
  return createHmac("sha256", salt).update("HPKE-v1").update(suite).update(label).update(text).digest();
}

/** LabeledExpand, for at most the 32 bytes of one round. */
function expand(suite: Buffer, key: Buffer, label: string, info: Buffer, length: number): Buffer {
  const size = Buffer.from([0x00, length]);
  const round = createHmac("sha256", key).update(size).update("HPKE-v1").update(suite).update(label).update(info);
  return round
    .update(Buffer.from([0x01]))
    .digest()
    .subarray(0, length);
}

function rawOf(key: KeyObject): Buffer {
  return Buffer.from(key.export({ format: "jwk" }).x ?? "", "base64url");
}

function publicKeyOf(raw: Buffer): KeyObject {
  return createPublicKey({ key: { kty: "OKP", crv: "X25519", x: raw.toString("base64url") }, format: "jwk" });
}
