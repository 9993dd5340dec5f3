import type { Socket } from "node:net";
import type { Server, TLSSocket } from "node:tls";
import type { Logger } from "../../lib/log.ts";

/**
 * The most connections that one address may have open before their certificates are verified. It allows all replication
 * jobs of a node to connect at once, but keeps an attacker from exhausting the server.
 */
export const UNPROVEN_LIMIT = 100;

/** Rejects new connections from an IP address that already has `UNPROVEN_LIMIT` unauthenticated ones. */
export function limitUnproven(
  server: Server,
  log: Logger,
): { isProven: (socket: TLSSocket) => void; close: () => void } {
  const unproven = new Map<string, Map<number, Socket>>();
  const forget = (address: string, port: number) => {
    const sockets = unproven.get(address);
    sockets?.delete(port);
    if (sockets?.size === 0) unproven.delete(address);
  };
  server.on("connection", (socket) => {
    const { remoteAddress: address = "", remotePort: port = 0 } = socket;
    const sockets = unproven.get(address) ?? new Map<number, Socket>();
    if (sockets.size >= UNPROVEN_LIMIT) {
      log.debug({ peer: address }, `refused a connection: ${UNPROVEN_LIMIT} are open without a certificate`);
      socket.destroy();
      return;
    }
    unproven.set(address, sockets.set(port, socket));
    socket.once("close", () => forget(address, port));
  });
  return {
    isProven: ({ remoteAddress = "", remotePort = 0 }) => forget(remoteAddress, remotePort),
    close: () => {
      for (const socket of [...unproven.values()].flatMap((sockets) => [...sockets.values()])) socket.destroy();
    },
  };
}
