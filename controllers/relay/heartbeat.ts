import type { WebSocket } from "ws";

const HEARTBEAT_MS = 3_000;
const MISSED_LIMIT = 4;

/**
 * Terminates a WebSocket whose peer is silent, as after a power loss. Both ends send pings, because an end that is
 * paused by backpressure cannot answer them. For the same reason, silence is ignored while this end is paused.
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
