import { basename, dirname, relative } from "node:path";
import { classify, NO_SPACE, QuorateError, type Reason } from "../../../../lib/errors.ts";
import {
  clearLocks,
  FILE_SYSTEM_TYPES,
  fileSystemUse,
  type Host,
  isLocked,
  outermostSubvolumes,
  readLocks,
  readSubvolume,
  SUBVOLUME_INODE,
  type Subvolume,
  setSubvolumeAccess,
} from "../../../host/index.ts";
import { DISK_FILE } from "../disk-file.ts";
import { requireStillMounted } from "../mounted-folder.ts";
import { TRIAL_AREA } from "../names.ts";

/** Timeout of btrfs commands. It is long because a snapshot first flushes all writes to its subvolume. */
const TIMEOUT_MS = 300_000;

/** Runs `btrfs` on one host, with absolute paths. Failures become QuorateErrors that name a remedy. */
export class BtrfsCli {
  readonly host: Host;

  constructor(host: Host) {
    this.host = host;
  }

  /**
   * Checks that the path is on btrfs, and that its disk is mounted: the mount point may be on a btrfs too.
   * @returns the file system's size in bytes. @throws QuorateError StorageMissing
   */
  async requireFileSystem(path: string): Promise<number> {
    const use = await fileSystemUse(this.host, path).catch(() => undefined);
    if (use?.type !== FILE_SYSTEM_TYPES.btrfs)
      throw new QuorateError("StorageMissing", `${path} is not a folder in a btrfs on this host; create or mount it`);
    const folder = { path, owner: `the storage at ${path}`, reason: "StorageMissing" } as const;
    // A trial has checked its storage, and its own folders need no record.
    if (!path.includes(`/${TRIAL_AREA}/`)) await requireStillMounted(this.host, folder, use.identity);
    return use.bytes;
  }

  async create(path: string): Promise<void> {
    await this.#run("btrfs", "subvolume", "create", path);
  }

  /** Snapshots a subvolume. `to` must not exist, or btrfs would create the snapshot inside it. */
  async snapshot(of: string, to: string, access: "ReadOnly" | "Writable" = "ReadOnly"): Promise<void> {
    await this.host.folders.make(dirname(to), 0o700);
    await this.#run("btrfs", "subvolume", "snapshot", ...(access === "ReadOnly" ? ["-r"] : []), of, to);
    // A subvolume whose top a container has locked could not be renamed.
    if (access === "Writable") await clearLocks(this.host, to, "Top");
  }

  /** Removes a subvolume, or a folder with all subvolumes in it. It is no error if nothing is there. */
  async destroy(path: string): Promise<void> {
    if (!(await this.host.folders.isThere(path))) return;
    const remove = async (reach: "Outermost" | "All") => {
      const subvolumes = await this.#subvolumesIn(path, reach);
      if (subvolumes.length > 0) await this.#run("btrfs", "subvolume", "delete", ...subvolumes);
    };
    // Nested subvolumes are rare and slow to find, so search for them only if deleting the outer ones fails.
    await remove("Outermost").catch(async () => {
      await this.#unlock(path);
      await remove("All");
    });
    await this.host.folders.remove(path);
  }

  /** Unlocks the subvolumes at or below the path. Even a read-only snapshot has the flags of its origin. */
  async #unlock(path: string): Promise<void> {
    for (const subvolume of await this.#subvolumesIn(path, "All")) {
      if (!(await isLocked(this.host, subvolume))) continue;
      await setSubvolumeAccess(this.host, subvolume, "Writable");
      await clearLocks(this.host, subvolume, "Top");
    }
  }

  /** Lists the subvolumes at or below the path, innermost first. */
  async #subvolumesIn(path: string, reach: "Outermost" | "All"): Promise<string[]> {
    if (reach === "Outermost") return outermostSubvolumes(this.host, path);
    const search = ["-depth", "-type", "d", "-inum", String(SUBVOLUME_INODE)];
    return (await this.#run("find", path, ...search, "-print0")).split("\0").filter(Boolean);
  }

  /** Finds data that a snapshot would omit: a nested subvolume, or the path itself if it is not a subvolume. */
  async nestedSubvolumeIn(path: string): Promise<string | undefined> {
    if ((await this.#subvolumesIn(path, "Outermost"))[0] !== path) return path;
    if ((await this.#run("btrfs", "subvolume", "list", "-o", path)).trim() === "") return undefined;
    return (await this.#subvolumesIn(path, "All")).find((found) => found !== path);
  }

  /** Raises the subvolume's limit on referenced bytes to at least `bytes`. @returns whether it had a lower limit */
  async raiseQuota(path: string, bytes: number): Promise<boolean> {
    // Enabling quotas affects the whole file system, and is idempotent.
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

  /** Removes a subvolume's quota, which its snapshots would inherit. Exit status 1 means that quotas are disabled. */
  async liftQuota(path: string): Promise<void> {
    await this.host.run("btrfs", ["qgroup", "limit", "none", path], { timeoutMs: TIMEOUT_MS, exitCodes: [0, 1] });
  }

  /** Best-effort removal of stale quota groups. Before Linux 6.11, each deleted snapshot leaves one behind. */
  async removeStaleQuotas(path: string): Promise<void> {
    await this.#run("btrfs", "qgroup", "clear-stale", path).catch(() => {});
  }

  /** The mountpoint of the file system that contains `path`, and `path` relative to that mountpoint. */
  async mountOf(path: string): Promise<{ mountpoint: string; below: string }> {
    const real = (await this.#run("realpath", "-e", "--", path)).trimEnd();
    const listed = JSON.parse(await this.#run("findmnt", "--json", "-o", "TARGET", "--target", real));
    const mountpoint = (listed as { filesystems: { target: string }[] }).filesystems[0]?.target ?? "/";
    return { mountpoint, below: relative(mountpoint, real) };
  }

  /**
   * Makes a locally created snapshot usable as the base of an incremental receive. `btrfs receive` finds clone sources
   * only by received UUID, which a local snapshot lacks. Sending the snapshot against itself into `folder` creates an
   * identical one that has a received UUID.
   */
  async makeCloneable(snapshot: string, folder: string): Promise<void> {
    if ((await this.show(snapshot)).receivedUuid !== undefined) return;
    await this.#run("btrfs", "send", "-p", snapshot, "-f", `${folder}/nothing`, snapshot);
    await this.#run("btrfs", "receive", "-f", `${folder}/nothing`, folder);
    // Streams carry no file flags, so the other host may have changed a file that is immutable in this snapshot.
    const base = `${folder}/${basename(snapshot)}`;
    if ((await readLocks(this.host, base)).size === 0) return;
    await setSubvolumeAccess(this.host, base, "Writable");
    await clearLocks(this.host, base, "All");
    await setSubvolumeAccess(this.host, base, "ReadOnly");
  }

  /** Disk usage of all files below the path. Shared blocks count once. */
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
   * Whether the subvolume contains a disk file, and only regular files and directories. A symlink or device could
   * expose host data to a guest.
   */
  async holdsPlainDisk(path: string): Promise<boolean> {
    const entries = (await this.#run("find", path, "-printf", "%y %P\\0")).split("\0").filter(Boolean);
    return entries.includes(`f ${DISK_FILE}`) && entries.every((entry) => /^[fd] /.test(entry));
  }

  /**
   * Bytes written to a subvolume since `snapshot`: 0 only if the content is equal, Infinity if there are too many
   * changes to count. Modification times are not used, because after a power cut they may be older than the data.
   * @param scratch a temporary directory, which is removed before and after
   * @param isReadOnly `path` is itself a snapshot
   */
  async writtenBytes(
    path: string,
    snapshot: string,
    scratch: string,
    { isReadOnly = false, isFileSystem = false }: { isReadOnly?: boolean; isFileSystem?: boolean | undefined } = {},
  ): Promise<number> {
    // The commands in a btrfs send stream that do not count as guest writes. Even reads cause `utimes`, and only the
    // host changes the owner or mode of a machine's disk file.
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
  [NO_SPACE, "NoSpace", "free space in the file system or enlarge it"],
  [/resource busy|send in progress/i, "Locked", "something on this host uses it"],
  [/unexpected EOF|short read|crc32 mismatch|empty stream/i, "StreamBroken", "the next run sends again"],
];

/** Gives a failed btrfs command a specific reason, such as NoSpace, and a remedy, if its output is recognized. */
export function btrfsFailure(error: QuorateError): QuorateError {
  const [, reason, next] = FAILURES.find(([printed]) => printed.test(error.message)) ?? [];
  return reason === undefined ? error : new QuorateError(reason, `${error.message}; ${next}`, { cause: error });
}
