import { constants, open } from "node:fs/promises";
import type { Socket } from "node:net";
import type { Host } from "./host.ts";

/**
 * Opens a file or device of the host for writing, and passes it to the process behind a Unix socket. See
 * `sendDescriptor`.
 */
export async function sendDisk(host: Host, socket: Socket, disk: { path: string; direct: boolean }): Promise<void> {
  const { sendDescriptor } = await import("./descriptors.ts");
  await using file = await open(host.path(disk.path), constants.O_RDWR | (disk.direct ? constants.O_DIRECT : 0));
  sendDescriptor(socket, file.fd);
}
