import type { StorageState } from "../../../crds/index.ts";
import { classify } from "../../../lib/errors.ts";
import { fileSystemUse, type Host } from "../../host/index.ts";

/** Free space below which a storage counts as full, because guest writes and snapshots start to fail. */
export const FULL_BELOW_BYTES = 8 * 1024 * 1024;
const TIMEOUT_MS = 30_000;

/** `StorageDriver.health` for a folder on a local file system. @param type the required statfs(2) type, if any */
export async function localHealth(
  host: Host,
  path: string,
  noteFree?: (bytes: number) => void,
  type?: number,
): Promise<StorageState> {
  const use = await fileSystemUse(host, path).catch(() => "Suspended" as const);
  if (use === "Suspended") return use;
  if (use === undefined || use.type !== (type ?? use.type)) return "Missing";
  noteFree?.(use.freeBytes);
  // Treat a read-only file system as failed: the kernel makes it read-only after an error.
  if (!use.isWritable) return "Suspended";
  return use.freeBytes < FULL_BELOW_BYTES ? "Full" : "Available";
}

/** `StorageDriver.health` for any folder. Uses subprocesses, because a system call on a hung share never returns. */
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
  if ((await ask("test", "-w", path)).exitCode !== 0) return "Suspended";
  return Number(blocks) * Number(blockBytes) < FULL_BELOW_BYTES ? "Full" : "Available";
}

/** `state`, or Missing if that describes only the mount point. @param check throws `StorageMissing` in that case */
export async function unlessUnmounted(
  state: StorageState,
  check: () => Promise<unknown>,
  noteProblem?: (message: string) => void,
): Promise<StorageState> {
  if (state === "Suspended") return state;
  try {
    await check();
    return state;
  } catch (error) {
    const { reason, message } = classify(error);
    if (reason !== "StorageMissing") throw error;
    noteProblem?.(message);
    return "Missing";
  }
}
