import type { StorageState } from "../../crds/index.ts";
import type { Host } from "../host/index.ts";

/** With less than this, a guest's next writes fail, and so does a snapshot. */
export const FULL_BELOW_BYTES = 8 * 1024 * 1024;
const TIMEOUT_MS = 30_000;

/** `StorageDriver.health` of a folder. Programs ask, because a system call on a hung file system never returns. */
export async function folderHealth(
  host: Host,
  path: string,
  noteFree?: (bytes: number) => void,
): Promise<StorageState> {
  const ask = async (command: string, ...args: string[]) =>
    host.run(command, args, { timeoutMs: TIMEOUT_MS, exitCodes: [0, 1] });
  const { stdout, stderr, exitCode } = await ask("stat", "-f", "-c", "%a %S", "--", path);
  if (exitCode !== 0) return /No such file|Not a directory/.test(stderr) ? "Missing" : "Suspended";
  const [blocks, blockBytes] = stdout.trim().split(" ");
  noteFree?.(Number(blocks) * Number(blockBytes));
  // A file system turns read-only after an error.
  if ((await ask("test", "-w", path)).exitCode !== 0) return "Suspended";
  return Number(blocks) * Number(blockBytes) < FULL_BELOW_BYTES ? "Full" : "Available";
}
