/**
 * Validates an incoming btrfs stream, command by command. `btrfs receive` executes any stream as root: it creates
 * devices and writes to them, and clones from any file in the file system. The constants are from "Send stream format"
 * (version 1) in the btrfs documentation.
 */
import { QuorateError } from "../../../../lib/errors.ts";
import { jobOfSnapshot, snapshotJob, timeInName, type VolumeId } from "../names.ts";
import type { ExpectedStream } from "../replication-storage.ts";

const MAGIC = Buffer.from("btrfs-stream\0\x01\0\0\0");
/** Size of a stream command's header: attribute length, type and checksum. */
const HEADER_BYTES = 10;
const LONGEST_COMMAND = 65_536;
const [SUBVOL, SNAPSHOT, CLONE] = [1, 2, 16];
/** Commands that affect only plain files and folders of the subvolume: mkfile, mkdir, rename..write, truncate..end. */
const HARMLESS = new Set([3, 4, 9, 10, 11, 12, 13, 14, 15, 17, 18, 19, 20, 21]);
/** The send stream commands mknod, mkfifo, mksock and symlink. Safe to receive only on a nodev, nosymfollow mount. */
const SPECIAL_FILES = new Set([5, 6, 7, 8]);
const [UUID, PATH, CLONE_UUID, CLONE_PATH] = [1, 15, 20, 22];

type Attributes = ReadonlyMap<number, Buffer>;

export class StreamCheck {
  readonly #id: VolumeId;
  readonly #stream: ExpectedStream;
  #name = "";
  /** The size and parser of the stream's next part. A part without `read` is skipped. */
  #next: { bytes: number; read?: (part: Buffer) => void } = { bytes: MAGIC.length, read: (part) => this.#magic(part) };
  #gathered: Buffer[] = [];

  constructor(id: VolumeId, stream: ExpectedStream) {
    this.#id = id;
    this.#stream = stream;
  }

  /** The name of the snapshot in the stream. Empty until the first command is parsed. */
  get name(): string {
    return this.#name;
  }

  /**
   * Validates the next chunk. A forbidden command is rejected before its last byte is forwarded, so it never runs.
   * @throws QuorateError StreamRefused
   */
  take(piece: Buffer): void {
    for (let at = 0; at < piece.length || this.#next.bytes === 0;) {
      const { bytes, read } = this.#next;
      const end = Math.min(at + bytes, piece.length);
      const part = read && piece.subarray(at, end);
      this.#next.bytes -= end - at;
      at = end;
      if (this.#next.bytes > 0) {
        // Copy the bytes, because the caller reuses the buffer.
        if (part) this.#gathered.push(Buffer.from(part));
        return;
      }
      this.#next = { bytes: HEADER_BYTES, read: (header) => this.#command(header) };
      if (part) read?.(this.#gathered.length === 0 ? part : Buffer.concat([...this.#gathered.splice(0), part]));
    }
  }

  #magic(part: Buffer): void {
    if (!part.equals(MAGIC)) throw refused("what is no stream of btrfs in version 1");
  }

  #command(header: Buffer): void {
    const [bytes, type] = [header.readUInt32LE(0), header.readUInt16LE(4)];
    if (bytes > LONGEST_COMMAND) throw refused(`a command of ${bytes} bytes`);
    if (this.#name === "") this.#next = { bytes, read: (part) => this.#begin(type, attributesIn(part)) };
    else if (type === CLONE) this.#next = { bytes, read: (part) => this.#clone(attributesIn(part)) };
    else if (HARMLESS.has(type) || (this.#stream.isFileSystem && SPECIAL_FILES.has(type))) this.#next = { bytes };
    else throw refused(`a link, a device or a second subvolume (command ${type})`);
  }

  #begin(type: number, attributes: Attributes): void {
    const { from, to } = this.#stream;
    const isKind = type === (from === undefined ? SUBVOL : SNAPSHOT);
    if (!isKind || !isUuid(attributes.get(UUID), to) || !isUuid(attributes.get(CLONE_UUID), from))
      throw refused(`another snapshot or base than that of ${to}`);
    const name = attributes.get(PATH)?.toString() ?? "";
    const { name: stored = name } = this.#stream;
    if (
      snapshotJob(name) === undefined ||
      jobOfSnapshot(this.#id, stored) === undefined ||
      Number.isNaN(timeInName(name))
    )
      throw refused(`a snapshot named ${JSON.stringify(name)}`);
    this.#name = name;
  }

  #clone(attributes: Attributes): void {
    const { to, from = to } = this.#stream;
    const isOwn = [from, to].some((uuid) => isUuid(attributes.get(CLONE_UUID), uuid));
    if (!isOwn || attributes.get(CLONE_PATH)?.toString("latin1").split(/[/\0]/).includes("..") !== false)
      throw refused("a clone of data outside of the volume");
  }
}

/** Parses a command's attributes. If a type repeats, the last one wins, as in `btrfs receive`. */
function attributesIn(command: Buffer): Attributes {
  const attributes = new Map<number, Buffer>();
  for (let at = 0; at + 4 <= command.length; at += 4 + command.readUInt16LE(at + 2))
    attributes.set(command.readUInt16LE(at), command.subarray(at + 4, at + 4 + command.readUInt16LE(at + 2)));
  return attributes;
}

function isUuid(bytes: Buffer | undefined, uuid: string | undefined): boolean {
  return bytes?.toString("hex").replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-") === uuid;
}

function refused(what: string): QuorateError {
  return new QuorateError("StreamRefused", `the source sent ${what}. Is the agent of the source what it should be?`);
}
