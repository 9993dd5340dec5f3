/**
 * Packs a certificate and its key into the one format in which NSS, the library of corosync's QDevice, takes a key:
 * PKCS #12 (RFC 7292).
 */
import { webcrypto } from "node:crypto";
import * as asn1js from "asn1js";
import * as pkijs from "pkijs";
import { IDENTITY_PASSWORD } from "../../crds/index.ts";

const ITERATIONS = 10_000;
const [FRIENDLY_NAME, LOCAL_KEY_ID] = ["1.2.840.113549.1.9.20", "1.2.840.113549.1.9.21"];
const [SHROUDED_KEY_BAG, CERT_BAG] = ["1.2.840.113549.1.12.10.1.2", "1.2.840.113549.1.12.10.1.3"];

export interface Packed {
  /** The X.509 certificate, DER-encoded. */
  readonly certificate: ArrayBuffer;
  readonly privateKey: webcrypto.CryptoKey;
  /** The name of the certificate in the NSS database. */
  readonly nickname: string;
}

/** Packs a certificate and its private key into a PKCS #12 file with the password `IDENTITY_PASSWORD`. */
export async function pkcs12({ certificate, privateKey, nickname }: Packed): Promise<Buffer> {
  const password = new TextEncoder().encode(IDENTITY_PASSWORD).buffer;
  const id = await webcrypto.subtle.digest("SHA-1", certificate);
  const bagAttributes = [
    new pkijs.Attribute({ type: FRIENDLY_NAME, values: [new asn1js.BmpString({ value: nickname })] }),
    new pkijs.Attribute({ type: LOCAL_KEY_ID, values: [new asn1js.OctetString({ valueHex: id })] }),
  ];
  const key = new pkijs.PKCS8ShroudedKeyBag({
    parsedValue: pkijs.PrivateKeyInfo.fromBER(await webcrypto.subtle.exportKey("pkcs8", privateKey)),
  });
  await key.makeInternalValues({
    password,
    contentEncryptionAlgorithm: { name: "AES-CBC", length: 256 },
    hmacHashAlgorithm: "SHA-256",
    iterationCount: ITERATIONS,
  });
  const bags = [
    new pkijs.SafeBag({ bagId: SHROUDED_KEY_BAG, bagValue: key, bagAttributes }),
    new pkijs.SafeBag({
      bagId: CERT_BAG,
      bagValue: new pkijs.CertBag({ parsedValue: pkijs.Certificate.fromBER(certificate) }),
      bagAttributes,
    }),
  ];
  const safe = new pkijs.AuthenticatedSafe({
    parsedValue: { safeContents: [{ privacyMode: 0, value: new pkijs.SafeContents({ safeBags: bags }) }] },
  });
  await safe.makeInternalValues({ safeContents: [{}] });
  const file = new pkijs.PFX({ parsedValue: { integrityMode: 0, authenticatedSafe: safe } });
  await file.makeInternalValues({
    password,
    iterations: ITERATIONS,
    pbkdf2HashAlgorithm: "SHA-256",
    hmacHashAlgorithm: "SHA-256",
  });
  return Buffer.from(file.toSchema().toBER(false));
}

/** When the certificate in a file of `pkcs12` becomes valid. Undefined if the file cannot be read. */
export function notBeforeIn(file: Uint8Array<ArrayBuffer>): Date | undefined {
  const bytesOf = (info: pkijs.ContentInfo | undefined): ArrayBuffer => info?.content.getValue();
  try {
    const safe = pkijs.AuthenticatedSafe.fromBER(bytesOf(pkijs.PFX.fromBER(file).authSafe));
    const { safeBags } = pkijs.SafeContents.fromBER(bytesOf(safe.safeContents[0]));
    const bag = safeBags.find(({ bagId }) => bagId === CERT_BAG)?.bagValue as pkijs.CertBag;
    return (bag.parsedValue as pkijs.Certificate).notBefore.value;
  } catch {
    return undefined;
  }
}
