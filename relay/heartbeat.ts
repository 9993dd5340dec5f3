import type { WebSocket } from "ws";

const HEARTBEAT_MS = 3_000;
const MISSED_LIMIT = 4;

/**
 * Ends a connection whose other end is silent: a host that loses power closes nothing. Both ends ping, because an end
 * that has stopped reading answers no ping. For the same reason, silence does not count while this end is paused.
 */
export function keepAlive(socket: WebSocket): void {
  let missed = 0;
  const heard = () => {
    missed = 0;
  };
  const timer = setInterval(() => {
    if (!socket.isPaused && ++missed > MISSED_LIMIT) socket.terminate();
    else socket.ping();
  }, HEARTBEAT_MS);
  // An error is followed by "close".
  socket.on("error", () => {});
  socket.on("ping", heard).on("message", heard);
  socket.once("close", () => clearInterval(timer));
}
