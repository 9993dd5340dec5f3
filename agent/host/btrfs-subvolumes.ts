/** Accesses btrfs subvolumes by ioctl, without starting a process. The calls may block, so they use the thread pool. */
import { constants, lstat, open, readdir } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import koffi from "koffi";
import { classify, QuorateError } from "../../lib/errors.ts";
import { lastError } from "./errno.ts";
import type { Host } from "./host.ts";

/** The inode number of every btrfs subvolume's root directory. */
export const SUBVOLUME_INODE = 256;
/** Ioctls from linux/btrfs.h. SUBVOL_GETFLAGS fails on a directory that is not a subvolume. */
const GET_FLAGS = { name: "SUBVOL_GETFLAGS", request: 0x8008_9419, bytes: 8 };
const SET_FLAGS = { name: "SUBVOL_SETFLAGS", request: 0x4008_941a, bytes: 8 };
const GET_INFO = { name: "GET_SUBVOL_INFO", request: 0x81f8_943c, bytes: 504 };
const OFFSET = { generation: 280, uuid: 296, receivedUuid: 328, otransid: 352 };
const READ_ONLY = 2n;

const ioctl = koffi.load("libc.so.6").func("int ioctl(int fd, unsigned long request, void *argument)");

function query(fd: number, { name, request, bytes }: typeof GET_INFO, input = 0n): Promise<Buffer> {
  const answer = Buffer.alloc(bytes);
  answer.writeBigUInt64LE(input);
  return new Promise((resolve, reject) =>
    ioctl.async(fd, request, answer, (error: unknown, result: number) => {
      // Only a negative result is a failure: on Linux 6.1 and 6.12, GET_SUBVOL_INFO succeeds with 1.
      if (error || result < 0) reject(error ?? new Error(`the ioctl ${name} failed with ${lastError()}`));
      else resolve(answer);
    }),
  );
}

export interface Subvolume {
  readonly uuid: string;
  /** The UUID of the snapshot from which this subvolume was received. Only a completed receive sets it. */
  readonly receivedUuid: string | undefined;
  readonly isReadOnly: boolean;
  /** The id of the btrfs transaction that created the subvolume. */
  readonly created: bigint;
  /** The last committed transaction that changed the subvolume. Taking a snapshot may count as a change. */
  readonly changed: bigint;
}

/** Reads a btrfs subvolume's UUIDs, read-only flag and transaction ids. @throws QuorateError StorageFailed */
export async function readSubvolume(host: Host, path: string): Promise<Subvolume> {
  try {
    await using folder = await open(host.path(path), constants.O_RDONLY | constants.O_DIRECTORY);
    const [flags, info] = [await query(folder.fd, GET_FLAGS), await query(folder.fd, GET_INFO)];
    const uuidAt = (at: number) =>
      info.toString("hex", at, at + 16).replace(/(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
    const received = uuidAt(OFFSET.receivedUuid);
    return {
      uuid: uuidAt(OFFSET.uuid),
      receivedUuid: /^[-0]+$/.test(received) ? undefined : received,
      isReadOnly: (flags.readBigUInt64LE() & READ_ONLY) !== 0n,
      created: info.readBigUInt64LE(OFFSET.otransid),
      changed: info.readBigUInt64LE(OFFSET.generation),
    };
  } catch (cause) {
    throw new QuorateError("StorageFailed", `cannot read the subvolume ${path}: ${classify(cause).message}`, { cause });
  }
}

/** Makes a subvolume writable or read-only. Unlike `btrfs property`, it keeps the received UUID. */
export async function setSubvolumeAccess(host: Host, path: string, access: "ReadOnly" | "Writable"): Promise<void> {
  await using folder = await open(host.path(path), constants.O_RDONLY | constants.O_DIRECTORY);
  await query(folder.fd, SET_FLAGS, access === "ReadOnly" ? READ_ONLY : 0n).catch((cause: unknown) => {
    throw new QuorateError("StorageFailed", `cannot change the subvolume ${path}: ${classify(cause).message}`, {
      cause,
    });
  });
}

/** Finds the btrfs subvolumes at or below `path`, without descending into subvolumes or following symlinks. */
export async function outermostSubvolumes(host: Host, path: string): Promise<string[]> {
  const own = join(host.path(dirname(path)), basename(path));
  const entry = await lstat(own);
  if (!entry.isDirectory()) return [];
  if (entry.ino === SUBVOLUME_INODE) return [path];
  const found: string[] = [];
  for (const child of await readdir(own, { withFileTypes: true }))
    if (child.isDirectory()) found.push(...(await outermostSubvolumes(host, `${path}/${child.name}`)));
  return found;
}
