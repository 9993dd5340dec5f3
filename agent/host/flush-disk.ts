import { open } from "node:fs/promises";
import { classify, QuorateError } from "../../lib/errors.ts";
import type { Host } from "./host.ts";

/** Flushes all processes' writes to a host file or device, without starting a process. Errors: `FileNotWritten`. */
export async function flushDisk(host: Host, path: string): Promise<void> {
  try {
    await using disk = await open(host.path(path));
    await disk.datasync();
  } catch (cause) {
    throw new QuorateError("FileNotWritten", `${path}: ${classify(cause).message}; check its storage`, { cause });
  }
}
