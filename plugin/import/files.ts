/** Reads configuration files, accepting the common encodings and line endings. */

import { readFile, stat } from "node:fs/promises";
import { classify, QuorateError } from "../../lib/errors.ts";
import { decodeText } from "../../lib/text.ts";

/** The maximum size of a configuration file, which is also the limit in Proxmox VE's cluster file system. */
export const MAX_FILE_BYTES = 1 << 20;

/** Reads and decodes a configuration file. @throws QuorateError InvalidFile, as for a large or non-regular file */
export async function readTextFile(path: string): Promise<string> {
  const stats = await stat(path).catch(unreadable(path));
  // Reading a pipe or a device might never end.
  if (!stats.isFile()) throw new QuorateError("InvalidFile", `${path} is no regular file; save it as one`);
  requireSmall(path, stats.size);
  return textOf(await readFile(path).catch(unreadable(path)));
}

/** Throws InvalidFile if a file is too large to be a configuration file. */
export function requireSmall(name: string, bytes: number): void {
  if (bytes > MAX_FILE_BYTES)
    throw new QuorateError("InvalidFile", `${name} has ${bytes} bytes, and may have 1 MiB; is it the right file?`);
}

export function unreadable(path: string): (cause: unknown) => never {
  return (cause) => {
    throw new QuorateError("InvalidFile", `${path} cannot be read: ${classify(cause).message}`, { cause });
  };
}

/** The text of a file, with LF line endings. */
export function textOf(bytes: Buffer): string {
  return decodeText(bytes).replaceAll(/\r\n?/g, "\n");
}
