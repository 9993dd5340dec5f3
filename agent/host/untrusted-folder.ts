/**
 * Accesses files and sockets in a folder that an untrusted user can write. Root must not follow a symlink or block on a
 * FIFO there. So each entry is opened with `O_PATH | O_NOFOLLOW`, checked for its type, and used by that descriptor.
 */
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { constants } from "node:fs";
import { chmod, open } from "node:fs/promises";
import { connect, createServer, type Socket } from "node:net";
import { withShortPath } from "./short-path.ts";

/** A Linux open(2) flag for which Node has no constant. */
const O_PATH = 0o10000000;

/**
 * Connects to a Unix socket without following a symlink. `folder` is the path as this process sees it.
 * @returns undefined if the name is missing, or is not a listening socket
 */
export function connectNoFollow(folder: string, name: string): Promise<Socket | undefined> {
  return withEntry(`${folder}/${name}`, "isSocket", async (path) => {
    const socket = connect(path);
    await once(socket, "connect");
    return socket;
  });
}

const ACCEPT_WITHIN_MS = 30_000;

/**
 * Accepts one connection on a temporary Unix socket in an untrusted user's folder, and passes it to `take`.
 * @param invite makes that user's process connect to the socket of this name
 */
export function acceptNoFollow(
  folder: string,
  invite: (name: string) => Promise<unknown>,
  take: (socket: Socket) => void,
): Promise<void> {
  const name = `${randomBytes(8).toString("hex")}.sock`;
  return withShortPath(folder, name, async (path) => {
    const server = createServer().once("connection", take);
    try {
      await once(server.listen(path), "listening");
      // The socket can be world-writable, because the folder's mode keeps other users out.
      await withEntry(path, "isSocket", (socket) => chmod(socket, 0o666));
      await Promise.all([once(server, "connection", { signal: AbortSignal.timeout(ACCEPT_WITHIN_MS) }), invite(name)]);
    } finally {
      server.close();
    }
  });
}

/**
 * Reads the last `maxBytes` of a file without following a symlink. `folder` is the path as this process sees it.
 * @returns undefined if the name is missing, or is not a regular file
 */
export function readEndNoFollow(folder: string, name: string, maxBytes: number): Promise<Buffer | undefined> {
  return withEntry(`${folder}/${name}`, "isFile", async (path, size) => {
    await using file = await open(path, "r");
    const end = Buffer.alloc(Math.min(size, maxBytes));
    const { bytesRead } = await file.read(end, 0, end.length, size - end.length);
    return end.subarray(0, bytesRead);
  });
}

async function withEntry<T>(
  path: string,
  kind: "isSocket" | "isFile",
  use: (path: string, size: number) => Promise<T>,
): Promise<T | undefined> {
  try {
    await using entry = await open(path, O_PATH | constants.O_NOFOLLOW);
    const stats = await entry.stat();
    return stats[kind]() ? await use(`/proc/self/fd/${entry.fd}`, stats.size) : undefined;
  } catch (error) {
    if (["ENOENT", "ECONNREFUSED"].includes((error as NodeJS.ErrnoException).code ?? "")) return undefined;
    throw error;
  }
}
