import type { DiskDifference } from "../../../crds/index.ts";
import { BLOCK_BYTES, differingBlocks, type Host } from "../../host/index.ts";
import { differingBytes } from "../../storage/drivers/index.ts";

/** The maximum number of differing ranges in a RecoveryPoint's status. */
const RANGES = 100;

/** Compares two disks or file systems on the host. Takes as long as reading both. */
export async function compare(
  host: Host,
  paths: readonly [string, string],
  signal: AbortSignal,
): Promise<DiskDifference> {
  const { stdout: type } = await host.run("stat", ["-c", "%F", "--", paths[0]], { timeoutMs: 30_000 });
  if (type.trim() === "directory") return { bytes: await differingBytes(host, ...paths, signal), ranges: [] };
  const difference: DiskDifference = { bytes: 0, ranges: [] };
  for await (const offset of differingBlocks(host, paths, signal)) {
    difference.bytes += BLOCK_BYTES;
    const last = difference.ranges.at(-1);
    if (last !== undefined && last.offset + last.bytes === offset) last.bytes += BLOCK_BYTES;
    else if (difference.ranges.length < RANGES) difference.ranges.push({ offset, bytes: BLOCK_BYTES });
  }
  return difference;
}
