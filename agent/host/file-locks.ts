/**
 * The inode flags immutable and append-only, which root in a privileged container can set with chattr. They bind the
 * host's root too. The trees are untrusted, so each entry is opened below its parent's descriptor, and never as a link.
 */
import { constants, type FileHandle, open, readdir } from "node:fs/promises";
import koffi from "koffi";
import { QuorateError } from "../../lib/errors.ts";
import { lastError } from "./errno.ts";
import type { Host } from "./host.ts";

/** From linux/fs.h. */
const [GET_FLAGS, SET_FLAGS] = [0x8008_6601, 0x4008_6602];
const LOCKS = 0x10 | 0x20;
const PLAINLY = constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK;

const ioctl = koffi.load("libc.so.6").func("int ioctl(int fd, unsigned long request, void *argument)");

/** The locking flags of the entries in a tree that have any, by relative path in Latin-1. The top's path is "". */
type FileLocks = ReadonlyMap<string, number>;

/** Whether a folder itself is immutable or append-only. */
export async function isLocked(host: Host, folder: string): Promise<boolean> {
  await using top = await open(host.path(folder), PLAINLY);
  return (((await flagsOf(top)) ?? 0) & LOCKS) !== 0;
}

export async function readLocks(host: Host, folder: string): Promise<FileLocks> {
  const locks = new Map<string, number>();
  const note = async (_: FileHandle, path: string, flags: number) => {
    if ((flags & LOCKS) !== 0) locks.set(path, flags & LOCKS);
    return true;
  };
  await walk(host.path(folder), "", true, note);
  return locks;
}

/** Unlocks a folder, and with `All` everything in it. Nothing else may be using it. @throws QuorateError NotWritable */
export function clearLocks(host: Host, folder: string, reach: "Top" | "All"): Promise<void> {
  return walk(host.path(folder), "", reach === "All", async (entry, path, flags) => {
    if ((flags & LOCKS) !== 0) await setFlags(entry, flags & ~LOCKS, folder + path);
    return true;
  });
}

/** Locks the entries below a folder. The folder itself stays unlocked, so that it can be renamed and removed. */
export async function addLocks(host: Host, folder: string, locks: FileLocks): Promise<void> {
  const parents = new Set(
    [...locks.keys()].flatMap((path) => [...path.matchAll(/\//g)].map(({ index }) => path.slice(0, index))),
  );
  await walk(host.path(folder), "", true, async (entry, path, flags) => {
    const wanted = locks.get(path);
    if (wanted !== undefined && path !== "") await setFlags(entry, flags | wanted, folder + path);
    return parents.has(path);
  });
}

/** Visits regular files and folders, where the file system has flags. `visit` returns whether to enter a folder. */
async function walk(
  at: string | Buffer,
  path: string,
  mayEnter: boolean,
  visit: (entry: FileHandle, path: string, flags: number) => Promise<boolean>,
): Promise<void> {
  await using entry = await open(at, PLAINLY);
  const flags = await flagsOf(entry);
  if (flags === undefined || !(await visit(entry, path, flags)) || !mayEnter) return;
  const inside = `/proc/self/fd/${entry.fd}/`;
  for (const child of await readdir(inside, { withFileTypes: true, encoding: "buffer" })) {
    if (!child.isFile() && !child.isDirectory()) continue;
    const below = `${path}/${child.name.toString("latin1")}`;
    await walk(Buffer.concat([Buffer.from(inside), child.name]), below, child.isDirectory(), visit);
  }
}

/** Undefined where the file system has no flags, as in userland ZFS. */
async function flagsOf(entry: FileHandle): Promise<number | undefined> {
  const flags = Buffer.alloc(8);
  return (await call(entry, GET_FLAGS, flags)) === undefined ? flags.readUInt32LE() : undefined;
}

async function setFlags(entry: FileHandle, flags: number, shown: string): Promise<void> {
  const argument = Buffer.alloc(8);
  argument.writeUInt32LE(flags >>> 0);
  const problem = await call(entry, SET_FLAGS, argument);
  if (problem === undefined) return;
  const message = `the flags of ${JSON.stringify(shown)} cannot be changed: ${problem}; check that its storage is writable and has space`;
  throw new QuorateError("NotWritable", message);
}

/** @returns why the ioctl failed, if it did */
function call({ fd }: FileHandle, request: number, argument: Buffer): Promise<string | undefined> {
  return new Promise((resolve, reject) =>
    ioctl.async(fd, request, argument, (error: unknown, result: number) =>
      error ? reject(error) : resolve(result < 0 ? lastError() : undefined),
    ),
  );
}
