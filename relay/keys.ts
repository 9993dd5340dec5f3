import { createPublicKey, diffieHellman, generateKeyPairSync, hkdfSync } from "node:crypto";
import { QuorateError } from "../lib/errors.ts";

/** What only the two ends of a session know. */
export interface SessionSecret {
  /** By this they meet at the relay. It opens nothing. */
  readonly token: string;
  /** The pre-shared key of their TLS. */
  readonly psk: Buffer;
}

export interface SessionKey {
  /** X25519, in base64url. It goes into the ConsoleSession, where admission checks who writes it. */
  readonly publicKey: string;
  /** @throws QuorateError ProtocolError */
  secretWith(publicKey: string): SessionSecret;
}

/** A key for one session. Its private half never leaves the process. */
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
