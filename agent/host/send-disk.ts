import { constants, open } from "node:fs/promises";
import type { Socket } from "node:net";
import type { Host } from "./host.ts";

/** Opens a host file or device for writing, and passes the descriptor to the process behind a Unix socket. */
export async function sendDisk(host: Host, socket: Socket, disk: { path: string; direct: boolean }): Promise<void> {
  await using file = await open(host.path(disk.path), constants.O_RDWR | (disk.direct ? constants.O_DIRECT : 0));
  await sendOpenDescriptor(socket, file.fd);
}

export async function sendOpenDescriptor(socket: Socket, descriptor: number): Promise<void> {
  (await import("./descriptors.ts")).sendDescriptor(socket, descriptor);
}
