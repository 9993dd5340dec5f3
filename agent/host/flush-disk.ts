import { open } from "node:fs/promises";
import { classify, QuorateError } from "../../lib/errors.ts";
import type { Host } from "./host.ts";

/**
 * Makes durable what any process has written to a file or device of the host. It starts no process, so it is quick.
 * Errors: `FileNotWritten`.
 */
export async function flushDisk(host: Host, path: string): Promise<void> {
  try {
    await using disk = await open(host.path(path));
    await disk.datasync();
  } catch (cause) {
    throw new QuorateError("FileNotWritten", `${path}: ${classify(cause).message}; check its storage`, { cause });
  }
}
