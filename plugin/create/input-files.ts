/** Reads and validates SSH keys, cloud-init user data and passwords from the user's files. */

import type { Readable } from "node:stream";
import { cloudConfigOf } from "../../crds/index.ts";
import { decodeUnicode } from "../../lib/text.ts";
import { usageError } from "../shared/failures.ts";

const MAX_BYTES = 256 << 10;

/**
 * Reads a stream as text with LF line endings. Accepts UTF-8, and the UTF-16 that PowerShell writes.
 * @param name the input's name in error messages
 * @throws QuorateError Usage
 */
export async function readText(input: Readable, name: string): Promise<string> {
  const chunks: Buffer[] = [];
  let length = 0;
  try {
    for await (const chunk of input as AsyncIterable<Buffer>) {
      chunks.push(chunk);
      length += chunk.length;
      if (length > MAX_BYTES) break;
    }
  } catch (error) {
    throw usageError(`${name} cannot be read: ${(error as Error).message}`);
  }
  if (length > MAX_BYTES) throw usageError(`${name} is larger than ${MAX_BYTES >> 10} KiB; is it the right file?`);
  const text = decodeUnicode(Buffer.concat(chunks));
  if (text === undefined) throw usageError(`${name} is not text; save it as UTF-8`);
  return text.replace(/\r\n?/g, "\n");
}

/**
 * The keys of a .pub file, of an authorized_keys file, or of PuTTY's export (RFC 4716), as lines of authorized_keys.
 * @throws QuorateError Usage
 */
export function sshKeysOf(text: string, name: string): string[] {
  if (/PRIVATE KEY|^PuTTY-User-Key-File/m.test(text))
    throw usageError(`${name} is a private key; give the public one, from the file that ends in .pub`);
  const lines = text.replace(/---- BEGIN SSH2 PUBLIC KEY ----(.*?)---- END SSH2 PUBLIC KEY ----/gs, fromRfc4716);
  const keys = lines.split("\n").flatMap((untrimmed, index) => {
    const line = untrimmed.trim().replaceAll("\t", " ");
    if (line === "" || line.startsWith("#")) return [];
    const words = line.split(/ +/);
    if (words.some((word, at) => at > 0 && keyType(word) === words[at - 1])) return [line];
    throw usageError(
      `${name}, line ${index + 1}: not a whole public SSH key; a key is one line, such as "ssh-ed25519 AAAAC3Nz... you@laptop"`,
    );
  });
  if (keys.length === 0) throw usageError(`${name} has no key; ssh-keygen makes one`);
  return keys;
}

function fromRfc4716(_block: string, body: string): string {
  const lines = body.replaceAll("\\\n", "").split("\n");
  const base64 = lines
    .filter((line) => !line.includes(":"))
    .join("")
    .replace(/\s/g, "");
  return `${keyType(base64)} ${base64}`;
}

/** The type of an SSH public key: the first of its length-prefixed fields (RFC 4253). Undefined if malformed. */
function keyType(base64: string): string | undefined {
  if (!/^AAAA[A-Za-z0-9+/]+=*$/.test(base64)) return undefined;
  const blob = Buffer.from(base64, "base64");
  let [end, fields] = [0, 0];
  for (; end + 4 <= blob.length; fields++) end += 4 + blob.readUInt32BE(end);
  return end === blob.length && fields > 1 ? blob.toString("latin1", 4, 4 + blob.readUInt32BE(0)) : undefined;
}

/** Validates user data, which cloud-init silently ignores if its header or YAML is bad. @throws QuorateError Usage */
export function userDataOf(saved: string, name: string): string {
  const text = saved.trimStart();
  if (!/^(#cloud-|#!|#include|#part-handler|## template:|Content-Type:|MIME-Version:)/i.test(text))
    throw usageError(`${name} is not cloud-init user data; begin it with the line "#cloud-config", or "#!/bin/sh"`);
  try {
    cloudConfigOf(saved);
  } catch (error) {
    throw usageError(`${name} is not valid YAML: ${(error as Error).message.split("\n")[0]}`);
  }
  return text;
}

/** Trims a guest's login password, as the agent does. @throws QuorateError Usage unless it is a single line */
export function passwordOf(text: string): string {
  const password = text.trim();
  if (password === "" || password.includes("\n"))
    throw usageError("--password-stdin needs one line with the password on standard input");
  return password;
}
