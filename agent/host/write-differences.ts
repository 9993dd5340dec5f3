import { open } from "node:fs/promises";
import { classify, QuorateError } from "../../lib/errors.ts";
import type { Host } from "./host.ts";

/** The unit in which disks are compared and rewritten. It equals the ZFS record size of a guest's disk. */
const BLOCK_BYTES = 16 * 1024;
const READ_BYTES = 1024 * 1024;

type Range = readonly [offset: number, length: number];

/**
 * Copies a host file or device onto another, writing only the blocks that differ. The target never shrinks: any part
 * beyond the source's end is zeroed. Errors: `NoSpace`, `FileNotWritten`.
 * @param ranges compare only these ranges, because the rest is known to be equal
 */
export async function writeDifferences(
  host: Host,
  from: string,
  to: string,
  signal: AbortSignal,
  onProgress?: (comparedBytes: number) => void,
  ranges: readonly Range[] = [[0, Infinity]],
): Promise<void> {
  try {
    await using source = await open(host.path(from));
    await using target = await open(host.path(to), "r+");
    const [wanted, present] = [Buffer.alloc(READ_BYTES), Buffer.alloc(READ_BYTES)];
    for (const piece of piecesOf(ranges)) {
      signal.throwIfAborted();
      const { position } = piece;
      const [a, b] = await Promise.all([source.read(wanted, piece), target.read(present, piece)]);
      const length = Math.max(a.bytesRead, b.bytesRead);
      if (length === 0) break;
      wanted.fill(0, a.bytesRead, length);
      for (let at = 0; at < length; at += BLOCK_BYTES) {
        const end = Math.min(at + BLOCK_BYTES, length);
        if (end <= b.bytesRead && wanted.compare(present, at, end, at, end) === 0) continue;
        for (let done = at; done < end;)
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

/** Splits ranges into read-sized chunks, in ascending order and without overlaps. */
function* piecesOf(ranges: readonly Range[]): Generator<{ position: number; length: number }> {
  let position = 0;
  for (const [offset, bytes] of ranges.toSorted(([a], [b]) => a - b))
    for (position = Math.max(position, offset); position < offset + bytes;) {
      const length = Math.min(READ_BYTES, offset + bytes - position);
      yield { position, length };
      position += length;
    }
}
