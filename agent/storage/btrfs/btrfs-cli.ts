import { dirname } from "node:path";
import { classify, QuorateError, type Reason } from "../../../lib/errors.ts";
import type { Host } from "../../host/index.ts";
import { DISK_FILE } from "../disk-file.ts";

/** A snapshot waits until all that was written to its subvolume is on the disk. */
const TIMEOUT_MS = 300_000;
/** Of the top folder of every subvolume. */
const SUBVOLUME_INODE = "256";

export interface Subvolume {
  readonly uuid: string;
  /** The uuid of the snapshot that it was received from. Only a receive that came to its end sets it. */
  readonly receivedUuid: string | undefined;
  readonly isReadOnly: boolean;
}

/** `btrfs` of one host. All paths are absolute. Every failure is a QuorateError with a reason that says what to do. */
export class BtrfsCli {
  readonly host: Host;

  constructor(host: Host) {
    this.host = host;
  }

  /** The size of the file system. An empty mountpoint must not look like an empty storage. @throws QuorateError StorageMissing */
  async requireFileSystem(path: string): Promise<number> {
    const { stdout } = await this.host.run("stat", ["-f", "-c", "%T %b %S", "--", path], {
      timeoutMs: TIMEOUT_MS,
      exitCodes: [0, 1],
    });
    const [type, blocks, blockBytes] = stdout.trim().split(" ");
    if (type === "btrfs") return Number(blocks) * Number(blockBytes);
    throw new QuorateError("StorageMissing", `${path} is no folder in a btrfs on this host; create or mount it`);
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
    const subvolumes = await this.subvolumesIn(path);
    if (subvolumes.length > 0) await this.#run("btrfs", "subvolume", "delete", ...subvolumes);
    await this.host.folders.remove(path);
  }

  /** With the path itself if it is one, the innermost first. */
  async subvolumesIn(path: string): Promise<string[]> {
    const found = await this.#run("find", path, "-depth", "-type", "d", "-inum", SUBVOLUME_INODE, "-print0");
    return found.split("\0").filter(Boolean);
  }

  /**
   * A difference clones unchanged blocks from its base, and `btrfs receive` finds the source of a clone only by its received UUID. A snapshot that
   * was made here has none. So it gets a twin in `folder`, by an empty difference to itself.
   */
  async makeCloneable(snapshot: string, folder: string): Promise<void> {
    if ((await this.show(snapshot)).receivedUuid !== undefined) return;
    await this.#run("btrfs", "send", "-p", snapshot, "-f", `${folder}/nothing`, snapshot);
    await this.#run("btrfs", "receive", "-f", `${folder}/nothing`, folder);
  }

  async show(path: string): Promise<Subvolume> {
    const text = await this.#run("btrfs", "subvolume", "show", path);
    const [, uuid] = /^\s+UUID:\s+([-0-9a-f]{36})$/m.exec(text) ?? [];
    const [, receivedUuid] = /^\s+Received UUID:\s+([-0-9a-f]{36})$/m.exec(text) ?? [];
    if (uuid === undefined) throw new QuorateError("StorageFailed", `btrfs subvolume show ${path} names no UUID`);
    return { uuid, receivedUuid, isReadOnly: /^\s+Flags:.*readonly/m.test(text) };
  }

  /** Whether the subvolume has a disk, and nothing but plain files and folders. A link or a device could lead a guest to data of the host. */
  async holdsPlainDisk(path: string): Promise<boolean> {
    const entries = (await this.#run("find", path, "-printf", "%y %P\\0")).split("\0").filter(Boolean);
    return entries.includes(`f ${DISK_FILE}`) && entries.every((entry) => /^[fd] /.test(entry));
  }

  /**
   * Bytes that were written to a subvolume after a snapshot of it: 0 only if it has the same content, Infinity if the changes are too many to count.
   * Times of files would not tell: after a power cut they may be older than the data.
   * @param scratch a folder that is removed before and after
   */
  async writtenBytes(path: string, snapshot: string, scratch: string, isReadOnly = false): Promise<number> {
    await this.destroy(scratch);
    try {
      await (isReadOnly ? this.host.folders.make(scratch, 0o700) : this.snapshot(path, `${scratch}/now`));
      const now = isReadOnly ? path : `${scratch}/now`;
      await this.#run("btrfs", "send", "--no-data", "-p", snapshot, "-f", `${scratch}/changes`, now);
      const changes = await this.#run("btrfs", "receive", "--dump", "-f", `${scratch}/changes`);
      return changes
        .split("\n")
        .filter((line) => !/^((snapshot|utimes|chown|chmod) |$)/.test(line))
        .reduce((sum, line) => sum + Number(/ len=(\d+)/.exec(line)?.[1] ?? 1), 0);
    } catch (error) {
      if (classify(error).reason === "CommandOutputTooLarge") return Infinity;
      throw error;
    } finally {
      await this.destroy(scratch);
    }
  }

  /** The transactions in which a subvolume was made, and in which it last changed. A snapshot of it may count as a change. */
  async generations(path: string): Promise<{ made: number; changed: number }> {
    const shown = await this.#run("btrfs", "subvolume", "show", path);
    const number = (name: string) => Number(new RegExp(`^\\s*${name}:\\s+(\\d+)$`, "m").exec(shown)?.[1]);
    return { made: number("Gen at creation"), changed: number("Generation") };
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
