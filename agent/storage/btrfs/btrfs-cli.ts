import { dirname, relative } from "node:path";
import { classify, QuorateError, type Reason } from "../../../lib/errors.ts";
import {
  FILE_SYSTEM_TYPES,
  fileSystemUse,
  type Host,
  outermostSubvolumes,
  readSubvolume,
  SUBVOLUME_INODE,
  type Subvolume,
} from "../../host/index.ts";
import { DISK_FILE } from "../disk-file.ts";

/** A snapshot waits until all that was written to its subvolume is on the disk. */
const TIMEOUT_MS = 300_000;

/** `btrfs` of one host. All paths are absolute. Every failure is a QuorateError with a reason that says what to do. */
export class BtrfsCli {
  readonly host: Host;

  constructor(host: Host) {
    this.host = host;
  }

  /**
   * The size of the file system. An empty mountpoint must not look like an empty storage.
   * @throws QuorateError StorageMissing
   */
  async requireFileSystem(path: string): Promise<number> {
    const use = await fileSystemUse(this.host, path).catch(() => undefined);
    if (use?.type === FILE_SYSTEM_TYPES.btrfs) return use.bytes;
    throw new QuorateError("StorageMissing", `${path} is not a folder in a btrfs on this host; create or mount it`);
  }

  async create(path: string): Promise<void> {
    await this.#run("btrfs", "subvolume", "create", path);
  }

  /** Nothing may be at `to`: btrfs would put the snapshot inside it. */
  async snapshot(of: string, to: string, access: "ReadOnly" | "Writable" = "ReadOnly"): Promise<void> {
    await this.host.folders.make(dirname(to), 0o700);
    await this.#run("btrfs", "subvolume", "snapshot", ...(access === "ReadOnly" ? ["-r"] : []), of, to);
  }

  /** Removes a subvolume, or a folder with all subvolumes in it. It is no error if nothing is there. */
  async destroy(path: string): Promise<void> {
    if (!(await this.host.folders.isThere(path))) return;
    const remove = async (reach: "Outermost" | "All") => {
      const subvolumes = await this.#subvolumesIn(path, reach);
      if (subvolumes.length > 0) await this.#run("btrfs", "subvolume", "delete", ...subvolumes);
    };
    // Looking into each takes long in a file system with many files, and one is seldom inside another.
    await remove("Outermost").catch(() => remove("All"));
    await this.host.folders.remove(path);
  }

  /** With the path itself if it is one, the innermost first. */
  async #subvolumesIn(path: string, reach: "Outermost" | "All"): Promise<string[]> {
    if (reach === "Outermost") return outermostSubvolumes(this.host, path);
    const search = ["-depth", "-type", "d", "-inum", String(SUBVOLUME_INODE)];
    return (await this.#run("find", path, ...search, "-print0")).split("\0").filter(Boolean);
  }

  /** What a snapshot of the path would lack: a subvolume in it, or the path itself if it is none. */
  async strangerIn(path: string): Promise<string | undefined> {
    if ((await this.#subvolumesIn(path, "Outermost"))[0] !== path) return path;
    if ((await this.#run("btrfs", "subvolume", "list", "-o", path)).trim() === "") return undefined;
    return (await this.#subvolumesIn(path, "All")).find((found) => found !== path);
  }

  /** Limits what a subvolume refers to, unless it has a higher limit. @returns whether it had a lower one */
  async raiseQuota(path: string, bytes: number): Promise<boolean> {
    // This is for the whole file system, and does nothing if they are on.
    await this.#run("btrfs", "quota", "enable", path);
    const shown = await this.#run("btrfs", "qgroup", "show", "-rf", "--raw", path);
    const limit = Number(/^0\/\d+\s+\d+\s+\d+\s+(\d+)/m.exec(shown)?.[1] ?? 0);
    if (limit >= bytes) return false;
    await this.#run("btrfs", "qgroup", "limit", String(bytes), path);
    return limit > 0;
  }

  /** The bytes that a subvolume refers to. Undefined if this file system has no quotas. */
  async quotaUsed(path: string): Promise<number | undefined> {
    const shown = await this.#run("btrfs", "qgroup", "show", "-f", "--raw", path).catch(() => "");
    const [, bytes] = /^0\/\d+\s+(\d+)/m.exec(shown) ?? [];
    return bytes === undefined ? undefined : Number(bytes);
  }

  /** A snapshot inherits the limit of its subvolume. Exit status 1: this file system has no quotas yet. */
  async liftQuota(path: string): Promise<void> {
    await this.host.run("btrfs", ["qgroup", "limit", "none", path], { timeoutMs: TIMEOUT_MS, exitCodes: [0, 1] });
  }

  /**
   * Before Linux 6.11, the quota group of a snapshot outlasts it, and each run would leave one. This is no reason to
   * fail.
   */
  async removeStaleQuotas(path: string): Promise<void> {
    await this.#run("btrfs", "qgroup", "clear-stale", path).catch(() => {});
  }

  /** Where the file system of the path is mounted, and the rest of the path. */
  async mountOf(path: string): Promise<{ mountpoint: string; below: string }> {
    const real = (await this.#run("realpath", "-e", "--", path)).trimEnd();
    const listed = JSON.parse(await this.#run("findmnt", "--json", "-o", "TARGET", "--target", real));
    const mountpoint = (listed as { filesystems: { target: string }[] }).filesystems[0]?.target ?? "/";
    return { mountpoint, below: relative(mountpoint, real) };
  }

  /**
   * A difference clones unchanged blocks from its base, and `btrfs receive` finds the source of a clone only by its
   * received UUID. A snapshot that was made here has none. So it gets a twin in `folder`, by an empty difference to
   * itself.
   */
  async makeCloneable(snapshot: string, folder: string): Promise<void> {
    if ((await this.show(snapshot)).receivedUuid !== undefined) return;
    await this.#run("btrfs", "send", "-p", snapshot, "-f", `${folder}/nothing`, snapshot);
    await this.#run("btrfs", "receive", "-f", `${folder}/nothing`, folder);
  }

  /** Of all files below the path. Blocks that they share count once. */
  async usedBytes(path: string): Promise<number> {
    const text = await this.#run("btrfs", "filesystem", "du", "-s", "--raw", path);
    const [, exclusive, shared] = /^ *\d+ +(\d+) +(\d+) /m.exec(text) ?? [];
    if (shared === undefined) throw new QuorateError("StorageFailed", `btrfs filesystem du ${path} names no size`);
    return Number(exclusive) + Number(shared);
  }

  show(path: string): Promise<Subvolume> {
    return readSubvolume(this.host, path);
  }

  /**
   * Whether the subvolume has a disk, and nothing but plain files and folders. A link or a device could lead a guest to
   * data of the host.
   */
  async holdsPlainDisk(path: string): Promise<boolean> {
    const entries = (await this.#run("find", path, "-printf", "%y %P\\0")).split("\0").filter(Boolean);
    return entries.includes(`f ${DISK_FILE}`) && entries.every((entry) => /^[fd] /.test(entry));
  }

  /**
   * Bytes that were written to a subvolume after a snapshot of it: 0 only if it has the same content, Infinity if the
   * changes are too many to count. Times of files would not tell: after a power cut they may be older than the data.
   * @param scratch a folder that is removed before and after
   * @param isReadOnly `path` is a snapshot
   */
  async writtenBytes(
    path: string,
    snapshot: string,
    scratch: string,
    { isReadOnly = false, isFileSystem = false }: { isReadOnly?: boolean; isFileSystem?: boolean | undefined } = {},
  ): Promise<number> {
    // The host sets the owner and mode of a disk. In a file system they are data, and so are times, except that reading
    // `live` changes them.
    const ignored = [
      "",
      "snapshot",
      ...(isFileSystem && isReadOnly ? [] : ["utimes"]),
      ...(isFileSystem ? [] : ["chown", "chmod"]),
    ];
    await this.destroy(scratch);
    try {
      await (isReadOnly ? this.host.folders.make(scratch, 0o700) : this.snapshot(path, `${scratch}/now`));
      const now = isReadOnly ? path : `${scratch}/now`;
      await this.#run("btrfs", "send", "--no-data", "-p", snapshot, "-f", `${scratch}/changes`, now);
      const changes = await this.#run("btrfs", "receive", "--dump", "-f", `${scratch}/changes`);
      return changes
        .split("\n")
        .filter((line) => !ignored.includes(line.split(" ", 1)[0] ?? ""))
        .reduce((sum, line) => sum + (Number(/ len=(\d+)/.exec(line)?.[1]) || 1), 0);
    } catch (error) {
      if (classify(error).reason === "CommandOutputTooLarge") return Infinity;
      throw error;
    } finally {
      await this.destroy(scratch);
    }
  }

  /** Returns when all changes of the file system would outlast a power cut. */
  async sync(path: string): Promise<void> {
    await this.#run("btrfs", "filesystem", "sync", path);
  }

  async #run(command: string, ...args: string[]): Promise<string> {
    try {
      return (await this.host.run(command, args, { timeoutMs: TIMEOUT_MS })).stdout;
    } catch (error) {
      throw btrfsFailure(classify(error));
    }
  }
}

const FAILURES: readonly (readonly [printed: RegExp, reason: Reason, next: string])[] = [
  [/no space left|quota exceeded/i, "NoSpace", "free space in the file system or enlarge it"],
  [/resource busy|send in progress/i, "Locked", "something on this host uses it"],
  [/unexpected EOF|short read|crc32 mismatch|empty stream/i, "StreamBroken", "the next run sends again"],
];

/** Translates the output of btrfs into an error with one of our reasons. */
export function btrfsFailure(error: QuorateError): QuorateError {
  const [, reason, next] = FAILURES.find(([printed]) => printed.test(error.message)) ?? [];
  return reason === undefined ? error : new QuorateError(reason, `${error.message}; ${next}`, { cause: error });
}
