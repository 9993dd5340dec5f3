/** The pairing token that two sites exchange: CA certificates and addresses, but no secret. Pure. */
import { X509Certificate } from "node:crypto";
import { usageError } from "../shared/failures.ts";

export interface Token {
  /** The site's CA certificates, in PEM format. */
  readonly trustRoots: readonly string[];
  readonly addresses: readonly string[];
}

const PREFIX = "quorate-peer-1.";

export function encodeToken({ trustRoots, addresses }: Token): string {
  const roots = trustRoots.map((pem) => new X509Certificate(pem).raw.toString("base64"));
  return `${PREFIX}${Buffer.from(JSON.stringify({ roots, addresses })).toString("base64url")}`;
}

/** Parses a peer's pairing token into its CA certificates and addresses. @throws QuorateError Usage */
export function decodeToken(text: string): Token {
  const token = parsed(text.replaceAll(/\s/g, ""));
  if (token !== undefined) return token;
  throw usageError(
    `--token is truncated or invalid; copy all that "peer pair" prints at the other site. It begins with "${PREFIX}"`,
  );
}

function parsed(text: string): Token | undefined {
  if (!text.startsWith(PREFIX)) return undefined;
  try {
    const json = Buffer.from(text.slice(PREFIX.length), "base64url").toString();
    const { roots, addresses } = JSON.parse(json) as { roots: string[]; addresses: unknown[] };
    const certificates = roots.map((root) => new X509Certificate(Buffer.from(root, "base64")));
    if (certificates.length === 0 || !certificates.every(({ ca }) => ca)) return undefined;
    return { trustRoots: certificates.map(String), addresses: addresses.map(String) };
  } catch {
    return undefined;
  }
}
