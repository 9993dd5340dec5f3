import { open } from "node:fs/promises";
import { classify, QuorateError } from "../../lib/errors.ts";
import type { Host } from "./host.ts";

/** The record size of a disk on ZFS. */
const BLOCK_BYTES = 16 * 1024;
const READ_BYTES = 1024 * 1024;

/**
 * Gives a file or device of the host the content of another, and writes only the blocks that differ. It keeps its size:
 * what lies beyond the end of the source becomes zeros. Errors: `NoSpace`, `FileNotWritten`.
 */
export async function writeDifferences(
  host: Host,
  from: string,
  to: string,
  signal: AbortSignal,
  onProgress?: (comparedBytes: number) => void,
): Promise<void> {
  try {
    await using source = await open(host.path(from));
    await using target = await open(host.path(to), "r+");
    const [wanted, present] = [Buffer.alloc(READ_BYTES), Buffer.alloc(READ_BYTES)];
    for (let position = 0; ; position += READ_BYTES) {
      signal.throwIfAborted();
      const [a, b] = await Promise.all([source.read(wanted, { position }), target.read(present, { position })]);
      const length = Math.max(a.bytesRead, b.bytesRead);
      if (length === 0) break;
      wanted.fill(0, a.bytesRead);
      for (let at = 0; at < length; at += BLOCK_BYTES) {
        const end = Math.min(at + BLOCK_BYTES, length);
        if (end <= b.bytesRead && wanted.compare(present, at, end, at, end) === 0) continue;
        for (let done = at; done < end; )
          done += (await target.write(wanted, done, end - done, position + done)).bytesWritten;
      }
      onProgress?.(position + length);
    }
    await target.sync();
  } catch (cause) {
    signal.throwIfAborted();
    const isFull = ["ENOSPC", "EDQUOT"].includes((cause as NodeJS.ErrnoException).code ?? "");
    const message = `${to}: ${classify(cause).message}${isFull ? "; free space in the pool or enlarge it" : ""}`;
    throw new QuorateError(isFull ? "NoSpace" : "FileNotWritten", message, { cause });
  }
}
