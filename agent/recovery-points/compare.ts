import type { DiskDifference } from "../../crds/index.ts";
import { BLOCK_BYTES, differingBlocks, type Host } from "../host/index.ts";

/** As many as the status holds. */
const RANGES = 100;

/** What differs between two disks of the host. Takes as long as reading both. */
export async function compare(
  host: Host,
  paths: readonly [string, string],
  signal: AbortSignal,
): Promise<DiskDifference> {
  const difference: DiskDifference = { bytes: 0, ranges: [] };
  for await (const offset of differingBlocks(host, paths, signal)) {
    difference.bytes += BLOCK_BYTES;
    const last = difference.ranges.at(-1);
    if (last !== undefined && last.offset + last.bytes === offset) last.bytes += BLOCK_BYTES;
    else if (difference.ranges.length < RANGES) difference.ranges.push({ offset, bytes: BLOCK_BYTES });
  }
  return difference;
}
