import { open } from "node:fs/promises";
import type { Host } from "./host.ts";

export const BLOCK_BYTES = 4096;
const READ_BYTES = 1024 * 1024;

/** The offsets of the blocks in which two files of the host differ. It reads both to their end. */
export async function* differingBlocks(
  host: Host,
  paths: readonly [string, string],
  signal: AbortSignal,
): AsyncGenerator<number> {
  await using one = await open(host.path(paths[0]));
  await using other = await open(host.path(paths[1]));
  const [a, b] = [Buffer.alloc(READ_BYTES), Buffer.alloc(READ_BYTES)];
  for (let position = 0; ; position += READ_BYTES) {
    signal.throwIfAborted();
    const reads = await Promise.all([one.read(a, { position }), other.read(b, { position })]);
    if (reads.every(({ bytesRead }) => bytesRead === 0)) return;
    for (const { buffer, bytesRead } of reads) buffer.fill(0, bytesRead);
    if (a.equals(b)) continue;
    for (let at = 0; at < READ_BYTES; at += BLOCK_BYTES)
      if (a.compare(b, at, at + BLOCK_BYTES, at, at + BLOCK_BYTES) !== 0) yield position + at;
  }
}
