import { mkdirSync } from "node:fs";
import { type FileHandle, open, stat } from "node:fs/promises";
import { dirname } from "node:path";
import koffi from "koffi";
import { QuorateError } from "../../lib/errors.ts";
import { lastError } from "./errno.ts";
import type { Host } from "./host.ts";

const EXCLUSIVE = 2;
const NOT_BLOCKING = 4;
const flock = koffi.load("libc.so.6").func("int flock(int fd, int operation)");

/** A lock that excludes other processes on the host. It lasts until it is disposed of or its process ends. */
export type HostLock = AsyncDisposable;

/**
 * Takes a lock that only one process of the host can hold, in a pod or not: `flock` on a file of the host. The lock
 * ends with its process, so it is never stale. `holder` is one line that describes the holder to others.
 * @returns the lock, or the present holder's line
 * @throws QuorateError LockFailed
 */
export async function takeHostLock(host: Host, hostPath: string, holder: string): Promise<HostLock | string> {
  const path = host.path(hostPath);
  let file: FileHandle | undefined;
  try {
    mkdirSync(dirname(path), { recursive: true, mode: 0o755 });
    // Never replace or remove the lock file: another process could then `flock` a new file at the same path.
    file = await open(path, "a+", 0o600);
    if (flock(file.fd, EXCLUSIVE | NOT_BLOCKING) < 0) {
      if (koffi.errno() !== koffi.os.errno.EWOULDBLOCK) throw new Error(`flock: ${lastError()}`);
      const currentHolder = await file.readFile("utf8");
      await file.close();
      return currentHolder.trim() || "it has not identified itself yet";
    }
    const [mine, named] = [await file.stat(), await stat(path)];
    if (mine.ino !== named.ino || mine.dev !== named.dev) throw new Error("the file was replaced meanwhile");
    await file.truncate(0);
    await file.write(`${holder}\n`);
  } catch (error) {
    await file?.close().catch(() => undefined);
    const what = error instanceof Error ? error.message : String(error);
    throw new QuorateError("LockFailed", `${hostPath} of this host cannot be locked: ${what}`);
  }
  const held = file;
  return { [Symbol.asyncDispose]: () => held.close() };
}
