/**
 * Hands connections to the machine's loopback on to an API server inside the lab's network namespace.
 *
 * It runs in that namespace with a listening socket that was made outside and came to it as a message: a socket belongs
 * to the namespace it was made in, whoever holds it.
 *
 * usage: node forwarder.ts PORT ADDRESS...     (started by startForwarder)
 */
import { once } from "node:events";
import { connect, type Server, type Socket } from "node:net";

const [port = "", ...addresses] = process.argv.slice(2);

process.on("message", (_message, handle) => {
  const server = handle as Server;
  server.on("connection", forward);
  process.disconnect?.();
});

/** The server that accepts first gets the connection, so a host that is off delays nothing. */
async function forward(outside: Socket): Promise<void> {
  const attempts = addresses.map((host) => connect({ host, port: Number(port) }));
  outside.on("error", () => outside.destroy());
  outside.on("close", () => {
    for (const attempt of attempts) attempt.destroy();
  });
  const connected = attempts.map((attempt) => once(attempt, "connect").then(() => attempt));
  const inside = await Promise.any(connected).catch(() => undefined);
  for (const attempt of attempts) if (attempt !== inside) attempt.destroy();
  if (inside === undefined) return void outside.destroy();
  outside.setNoDelay(true);
  inside.setNoDelay(true);
  outside.pipe(inside);
  inside.pipe(outside);
  inside.on("error", () => outside.destroy());
  inside.on("close", () => outside.destroy());
}
