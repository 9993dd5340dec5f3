/** Finds out that nothing was written, where the property `written` does not say so. Any doubt or failure counts as a change. */
import type { Host } from "../../host/index.ts";
import type { ZfsCli } from "./zfs-cli.ts";

/** Any size would do. A snapshot needs as much free space. */
const RESERVED_BYTES = 1024;

/**
 * Whether a dataset has nothing that its newest snapshot lacks, on userland ZFS. Each block that is written after a snapshot uses up the dataset's
 * `refreservation`, and any change writes at least the root block. So a dataset without a reservation is given a tiny one.
 */
export async function isReservationWhole(zfs: ZfsCli, dataset: string): Promise<boolean> {
  const read = () => zfs.numbers(dataset, "refreservation", "usedbyrefreservation");
  try {
    const [before = 0, unusedBefore] = await read();
    if (unusedBefore !== before) return false;
    // There is no `zpool sync`. But this returns only when the open transaction group is written, and so counted.
    await zfs.change("set", `refreservation=${before || RESERVED_BYTES}`, dataset);
    const [reserved = 0, unused] = await read();
    return reserved > 0 && unused === reserved;
  } catch {
    return false;
  }
}

const RECORD_BYTES = 312;
const MOST_BYTES = 64 * 1024;
const TIMEOUT_MS = 30_000;
/** BEGIN, any FREEOBJECTS, END. The second repeat which objects do not exist; removing a file also changes its folder. */
const EMPTY = /^0(,2)*,5$/;

/** Whether this `zfs send` writes a difference that changes nothing. Only its beginning is read. */
export async function isEmptyStream(host: Host, args: readonly string[]): Promise<boolean> {
  const child = host.spawn("zfs", args, {
    stdio: ["ignore", "pipe", "ignore"],
    signal: AbortSignal.timeout(TIMEOUT_MS),
  });
  const ended = new Promise((resolve) => child.on("close", resolve).on("error", resolve));
  let stream = Buffer.alloc(0);
  // Leaving the loop closes the pipe, which ends the command.
  for await (const piece of child.stdout ?? []) {
    stream = Buffer.concat([stream, piece]);
    if (stream.length > MOST_BYTES) break;
  }
  if ((await ended) !== 0 || stream.length % RECORD_BYTES !== 0) return false;
  const types = Array.from({ length: stream.length / RECORD_BYTES }, (_, i) => stream.readUInt32LE(i * RECORD_BYTES));
  return EMPTY.test(types.join());
}
