import { QuorateError } from "../../../lib/errors.ts";
import { decodeText } from "../../../lib/text.ts";

const HEX = "([0-9a-f]{128}|[0-9a-f]{64})";
const GNU = new RegExp(`^${HEX}(?:\\s+\\*?(.+))?$`, "i");
const BSD = new RegExp(`^SHA2?-?(?:256|512) ?\\((.+)\\) ?= ?${HEX}$`, "i");

/**
 * Looks up the digest of the image at `url` in a checksum file. Accepts the output of sha256sum and sha512sum (also
 * with --tag, or PGP-signed), or a single bare digest.
 * @throws QuorateError ChecksumNotFound
 */
export function digestIn(file: Buffer, url: string): string {
  const lines = decodeText(file).split(/[\r\n]+/);
  const entries = lines.flatMap((line) => {
    const [gnu, bsd] = [GNU.exec(line.trim()), BSD.exec(line.trim())];
    const hex = gnu?.[1] ?? bsd?.[2];
    return hex === undefined ? [] : [{ hex: hex.toLowerCase(), name: (gnu?.[2] ?? bsd?.[1])?.split(/[/\\]/).at(-1) }];
  });
  const name = fileNameOf(url);
  const own = entries.filter((entry) => entry.name === name || (entry.name === undefined && entries.length === 1));
  const length = Math.max(...own.map(({ hex }) => hex.length));
  const [hex, other] = new Set(own.map((entry) => entry.hex).filter((each) => each.length === length));
  if (hex !== undefined && other === undefined) return `${length === 64 ? "sha256" : "sha512"}:${hex}`;
  throw new QuorateError(
    "ChecksumNotFound",
    `the checksum file lists ${hex === undefined ? "no SHA-256 or SHA-512 digest" : "several digests"} for ${JSON.stringify(name)}; correct spec.checksumURL, or give spec.digest`,
  );
}

function fileNameOf(url: string): string {
  const name = url.replace(/[?#].*/, "").replace(/.*\//, "");
  try {
    return decodeURIComponent(name);
  } catch {
    return name;
  }
}
