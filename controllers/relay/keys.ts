import { createPublicKey, diffieHellman, generateKeyPairSync, hkdfSync } from "node:crypto";
import { QuorateError } from "../../lib/errors.ts";

/** The values that the user and the agent derive from their key exchange. */
export interface SessionSecret {
  /** The relay server pairs the user's and the agent's connections by this token, which reveals nothing of `psk`. */
  readonly token: string;
  /** The tunnel's TLS pre-shared key, known only to the user's client and the agent. */
  readonly psk: Buffer;
}

export interface SessionKey {
  /** The X25519 public key, in base64url. Exchanged through the ConsoleSession, so Kubernetes authenticates it. */
  readonly publicKey: string;
  /** Derives the tunnel's secrets from the other party's X25519 public key. @throws QuorateError ProtocolError */
  secretWith(publicKey: string): SessionSecret;
}

/** Generates a key pair for one ConsoleSession. The private key never leaves the process. */
export function sessionKey(): SessionKey {
  const { privateKey, publicKey } = generateKeyPairSync("x25519");
  return {
    publicKey: publicKey.export({ type: "spki", format: "der" }).subarray(-32).toString("base64url"),
    secretWith(x) {
      try {
        const other = createPublicKey({ key: { kty: "OKP", crv: "X25519", x }, format: "jwk" });
        const shared = diffieHellman({ privateKey, publicKey: other });
        const derive = (use: string) => Buffer.from(hkdfSync("sha256", shared, "", `quorate console ${use}`, 32));
        return { token: derive("token").toString("hex"), psk: derive("psk") };
      } catch (cause) {
        throw new QuorateError("ProtocolError", "the publicKey of the other end is no X25519 key", { cause });
      }
    },
  };
}
