import { webcrypto } from "node:crypto";
import "reflect-metadata";
import * as x509 from "@peculiar/x509";

/** The WebCrypto algorithm for the keys and signatures of all certificates. */
export const CURVE = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" } as const;
const DAY_MS = 86_400_000;
/** Certificates are backdated by this much, so that a host whose clock is a little behind accepts a new one. */
const BACKDATE_MS = 300_000;
/** The start of every certificate that is not renewed. It is fixed, so that a clock that is ahead cannot spoil it. */
export const LONG_AGO = new Date("2000-01-01T00:00:00Z");
export const CERTIFICATE_DAYS = 90;
export const AUTHORITY_DAYS = 3_650;

/** The certificate and private key of one cluster's CA, as PEM. Only the controllers may read the key. */
export interface Authority {
  readonly cert: string;
  readonly key: string;
}

export async function newAuthority(commonName: string, wallMs: number): Promise<Authority> {
  const keys = await webcrypto.subtle.generateKey(CURVE, true, ["sign", "verify"]);
  return selfSigned([{ CN: [commonName] }], keys, new Date(wallMs + AUTHORITY_DAYS * DAY_MS));
}

/** Whether a certificate is not valid yet, and one that begins `LONG_AGO` would be. */
export function beginsTooLate(notBefore: Date, wallMs: number): boolean {
  return notBefore.getTime() > Math.max(wallMs, LONG_AGO.getTime());
}

/** Whether a CA was dated by a clock that was ahead, so that it needs to be `backdated`. */
export function isPostdated({ cert }: Authority, wallMs: number): boolean {
  return beginsTooLate(new x509.X509Certificate(cert).notBefore, wallMs);
}

/**
 * The same CA with a certificate that begins `LONG_AGO`. It keeps its name, key and end, so that no trust is lost if it
 * is the present clock that is wrong.
 */
export async function backdated(authority: Authority): Promise<Authority> {
  const { subjectName, publicKey, notAfter } = new x509.X509Certificate(authority.cert);
  const keys = { publicKey: await publicKey.export(), privateKey: await signingKeyOf(authority) };
  return selfSigned(subjectName, keys, notAfter);
}

function signingKeyOf({ key }: Authority): Promise<webcrypto.CryptoKey> {
  return webcrypto.subtle.importKey("pkcs8", x509.PemConverter.decodeFirst(key), CURVE, true, ["sign"]);
}

async function selfSigned(
  name: x509.JsonName | x509.Name,
  keys: webcrypto.CryptoKeyPair,
  notAfter: Date,
): Promise<Authority> {
  const cert = await x509.X509CertificateGenerator.createSelfSigned({
    name,
    serialNumber: serial(),
    notBefore: LONG_AGO,
    notAfter,
    keys,
    signingAlgorithm: CURVE,
    extensions: [
      new x509.BasicConstraintsExtension(true, 0, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign, true),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey, false),
    ],
  });
  return {
    cert: cert.toString("pem"),
    key: x509.PemConverter.encode(await webcrypto.subtle.exportKey("pkcs8", keys.privateKey), "PRIVATE KEY"),
  };
}

/** The identity in the subject of a certificate request. */
export interface ParsedRequest {
  readonly node: string;
  readonly namespace: string;
}

export interface MalformedRequest {
  readonly problem: string;
}

/** Validates a PKCS #10 certificate request. @returns the identity in its subject, or why the request is invalid */
export async function readRequest(pem: string): Promise<ParsedRequest | MalformedRequest> {
  let request: x509.Pkcs10CertificateRequest;
  try {
    request = new x509.Pkcs10CertificateRequest(pem);
    if (!(await request.verify())) return { problem: "the request is not signed with the key that it holds" };
  } catch {
    return { problem: "the request is no PKCS #10 request that can be read" };
  }
  const { name, namedCurve } = request.publicKey.algorithm as { name: string; namedCurve?: string };
  if (name !== CURVE.name || namedCurve !== CURVE.namedCurve) {
    return { problem: `the key is of ${namedCurve ?? name}; agents have keys of ECDSA on P-256` };
  }
  const [node, ...otherNodes] = request.subjectName.getField("CN");
  const [organization, ...others] = request.subjectName.getField("O");
  const namespace = /^quorate:([a-z0-9]([-a-z0-9]*[a-z0-9])?)$/.exec(organization ?? "")?.[1];
  if (node === undefined || otherNodes.length > 0 || !/^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$/.test(node)) {
    return { problem: "the subject needs exactly one CN, the name of the node" };
  }
  if (others.length > 0 || namespace === undefined) {
    return { problem: "the subject needs exactly one O, quorate:<namespace>" };
  }
  return { node, namespace };
}

/** Signs a certificate for the node. Only the public key comes from the request; names and uses are set here. */
export async function sign(
  authority: Authority,
  pem: string,
  asked: ParsedRequest,
  addresses: readonly string[],
  wallMs: number,
): Promise<string> {
  const request = new x509.Pkcs10CertificateRequest(pem);
  const certificate = await certify(authority, wallMs, {
    subject: [{ CN: [asked.node] }, { O: [`quorate:${asked.namespace}`] }],
    publicKey: await request.publicKey.export(),
    days: CERTIFICATE_DAYS,
    uses: [SERVER_AUTH, CLIENT_AUTH],
    names: [{ type: "dns", value: asked.node }, ...addresses.map((value) => ({ type: "ip" as const, value }))],
  });
  return certificate.toString("pem");
}

export const SERVER_AUTH = "1.3.6.1.5.5.7.3.1";
export const CLIENT_AUTH = "1.3.6.1.5.5.7.3.2";

export interface Certified {
  readonly subject: x509.JsonName;
  readonly publicKey: webcrypto.CryptoKey;
  /** How long the new certificate is valid, unless the CA's certificate expires earlier. */
  readonly days: number;
  /** Defaults to shortly before now, from which the holder computes when to renew. */
  readonly notBefore?: Date;
  readonly uses: readonly string[];
  readonly names?: x509.JsonGeneralNames;
}

export async function certify(authority: Authority, wallMs: number, of: Certified): Promise<x509.X509Certificate> {
  const issuer = new x509.X509Certificate(authority.cert);
  return x509.X509CertificateGenerator.create({
    subject: of.subject,
    issuer: issuer.subject,
    serialNumber: serial(),
    notBefore: of.notBefore ?? new Date(wallMs - BACKDATE_MS),
    notAfter: new Date(Math.min(wallMs + of.days * DAY_MS, issuer.notAfter.getTime())),
    publicKey: of.publicKey,
    signingKey: await signingKeyOf(authority),
    signingAlgorithm: CURVE,
    extensions: [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      new x509.ExtendedKeyUsageExtension([...of.uses]),
      ...(of.names === undefined ? [] : [new x509.SubjectAlternativeNameExtension(of.names)]),
      await x509.AuthorityKeyIdentifierExtension.create(issuer, false),
    ],
  });
}

/** A certificate serial number in hex. The top bit is cleared, because X.509 forbids negative serial numbers. */
function serial(): string {
  const bytes = webcrypto.getRandomValues(new Uint8Array(16));
  bytes[0] = (bytes[0] ?? 0) & 0x7f;
  return Buffer.from(bytes).toString("hex");
}
