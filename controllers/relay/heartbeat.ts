import type { WebSocket } from "ws";

const HEARTBEAT_MS = 3_000;
const MISSED_LIMIT = 4;

/**
 * Terminates a WebSocket whose other end is silent, as after a power loss. Each end watches for the other's pings, not
 * for pongs: a socket paused by backpressure still sends, but reads nothing. So a paused end also never times out.
 */
export function keepAlive(socket: WebSocket): void {
  let missed = 0;
  const onActivity = () => {
    missed = 0;
  };
  const timer = setInterval(() => {
    if (!socket.isPaused && ++missed > MISSED_LIMIT) socket.terminate();
    else socket.ping();
  }, HEARTBEAT_MS);
  // Ignore errors: "close" always follows, and does the cleanup.
  socket.on("error", () => {});
  socket.on("ping", onActivity).on("message", onActivity);
  socket.once("close", () => clearInterval(timer));
}
