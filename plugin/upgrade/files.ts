/** Rewrites manifest files in place, replacing the field names of earlier releases with the current ones. */

import { chmodSync, globSync, readFileSync, realpathSync, renameSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { QuorateError } from "../../lib/errors.ts";
import { markedEncoding } from "../../lib/text.ts";
import type { Edit } from "./names.ts";
import { upgradeText } from "./text.ts";

const MAX_BYTES = 16 * 1024 * 1024;

export interface ConvertedFile {
  readonly file: string;
  readonly bytes: Buffer;
  readonly edits: readonly Edit[];
}

/**
 * Renames outdated fields of the manifests under these paths, in memory, and returns the files that changed.
 * @throws QuorateError if a file cannot be read or converted
 */
export function convertFiles(paths: readonly string[]): ConvertedFile[] {
  return [...new Set(paths.flatMap(filesIn))]
    .map((file) => {
      requireSmall(
        file,
        reading(file, () => statSync(file).size),
      );
      return convert(
        file,
        reading(file, () => readFileSync(file)),
      );
    })
    .filter(({ edits }) => edits.length > 0);
}

/** Returns the manifests on standard input with their outdated field names replaced. Throws on invalid input. */
export async function convertInput(): Promise<Buffer> {
  const bytes = await buffer(process.stdin);
  requireSmall("standard input", bytes.length);
  return convert("standard input", bytes).bytes;
}

/**
 * Writes converted manifests to temporary files, then renames them all. Keeps symlinks and modes. Throws on failure.
 */
export function replaceFiles(files: readonly ConvertedFile[]): void {
  const targets = new Map(files.map(({ file, bytes }) => [realpathSync(file), bytes]));
  const staged = (target: string) => `${target}.quorate-upgrade`;
  try {
    for (const [target, bytes] of targets) {
      writeFileSync(staged(target), bytes, { mode: 0o600 });
      chmodSync(staged(target), statSync(target).mode);
    }
    for (const target of targets.keys()) renameSync(staged(target), target);
  } catch (error) {
    for (const target of targets.keys()) rmSync(staged(target), { force: true });
    throw new QuorateError(
      "FileNotWritten",
      `${(error as Error).message}; make the folder writable, and run this again`,
    );
  }
}

function filesIn(path: string): string[] {
  if (!reading(path, () => statSync(path).isDirectory())) return [path];
  const names = globSync("**/*.{yaml,yml,json}", { cwd: path, exclude: ["**/node_modules"] });
  return names
    .sort()
    .map((name) => join(path, name))
    .filter((file) => reading(file, () => statSync(file).isFile()));
}

/** Renames the outdated fields in one manifest file, preserving its encoding and all other bytes. */
function convert(file: string, bytes: Buffer): ConvertedFile {
  const marked = markedEncoding(bytes);
  const isUtf16 = marked?.startsWith("utf-16") && bytes.length % 2 === 0;
  const markBytes = isUtf16 ? 2 : marked === "utf-8" ? 3 : 0;
  const swapped = (part: Buffer) => (isUtf16 && marked === "utf-16be" ? Buffer.from(part).swap16() : part);
  // Only ASCII field names change, so decoding as Latin-1 preserves the bytes of UTF-8 and of any 8-bit encoding.
  const encoding = isUtf16 ? "utf16le" : "latin1";
  const { text, edits } = upgradeText(swapped(bytes.subarray(markBytes)).toString(encoding), file);
  return { file, edits, bytes: Buffer.concat([bytes.subarray(0, markBytes), swapped(Buffer.from(text, encoding))]) };
}

function requireSmall(file: string, bytes: number): void {
  if (bytes > MAX_BYTES)
    throw new QuorateError("FileTooLarge", `${file} has more than 16 MiB; split it, or leave it out`);
}

function reading<T>(path: string, read: () => T): T {
  try {
    return read();
  } catch (error) {
    throw new QuorateError(
      "FileNotReadable",
      `${path} cannot be read: ${(error as Error).message}; check the path after -f`,
    );
  }
}
