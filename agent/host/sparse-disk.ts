import { open } from "node:fs/promises";
import { constants } from "node:os";
import { setTimeout } from "node:timers/promises";
import type { SparseDisk } from "../../controllers/relay/index.ts";
import { classify, QuorateError } from "../../lib/errors.ts";
import type { Host } from "./host.ts";

/** Opens a file or block device of the host for reading. Errors: `FileNotReadable`. */
export async function openSparseDisk(host: Host, path: string): Promise<SparseDisk & AsyncDisposable> {
  const { seek } = await import("./seek.ts");
  const fail = (cause: unknown): never => {
    throw new QuorateError("FileNotReadable", `${path}: ${classify(cause).message}; check its pool`, { cause });
  };
  const file = await open(host.path(path)).catch(fail);
  const bytes = await seek(file.fd, 0, "End");
  if (bytes <= 0) await file.close().then(() => fail(new Error("it has no size")));
  return {
    bytes,
    async nextData(offset) {
      const found = await seek(file.fd, offset, "Data");
      // ENXIO: only a hole follows. A block device reports no holes, and fails with another error.
      return found === -constants.errno.ENXIO ? bytes : Math.max(offset, found);
    },
    async read(offset, length) {
      const data = Buffer.allocUnsafe(length);
      for (let at = 0; at < length;) {
        const { bytesRead } = await file.read(data, at, length - at, offset + at).catch(fail);
        at += bytesRead || fail(new Error(`it ends at byte ${offset + at}`));
      }
      return data;
    },
    [Symbol.asyncDispose]: () => file.close(),
  };
}

/** Whether lseek(2) finds a hole in time. It finds none on zfs-fuse, or in a file that ZFS has not synced yet. */
export function reportsHoles(host: Host, path: string, timeoutMs: number): Promise<boolean> {
  const probe = async () => {
    const { seek } = await import("./seek.ts");
    await using file = await open(host.path(path));
    const hole = await seek(file.fd, 0, "Hole");
    return hole >= 0 && hole < (await file.stat()).size;
  };
  return Promise.race([probe().catch(() => false), setTimeout(timeoutMs, false, { ref: false })]);
}
