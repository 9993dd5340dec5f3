import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import type { Duplex } from "node:stream";
import { type WebSocket, WebSocketServer } from "ws";
import { keepAlive } from "./heartbeat.ts";

const MAX_CONNECTIONS = 512;
const MAX_MESSAGE_BYTES = 256 * 1024;
/** A sender is paused while this many bytes are queued for its receiver. */
const BUFFER_BYTES = 256 * 1024;
const WAIT_MS = 60_000;

export interface Relay {
  readonly port: number;
  close(): Promise<void>;
}

/**
 * Starts the relay server, which joins two WebSockets with the same token: an agent's at `/listen/TOKEN`, and a user's
 * at `/connect/TOKEN`. The relay has no API permissions and no keys, and sees only TLS records. Its replicas share no
 * state, so the user's client reconnects until it reaches the replica at which the agent waits.
 */
export async function startRelay(port: number, host?: string): Promise<Relay> {
  const waiting = new Map<string, WebSocket>();
  const sockets = new WebSocketServer({ noServer: true, maxPayload: MAX_MESSAGE_BYTES });
  const server = createServer((request, response) => response.writeHead(request.url === "/healthz" ? 200 : 404).end());
  server.on("upgrade", (request, socket, head) => {
    const [, role, token = ""] = /^\/(listen|connect)\/([0-9a-f]{64})$/.exec(request.url ?? "") ?? [];
    const agent = waiting.get(token);
    if (role === undefined) return refuse(socket, "400 Bad Request", "no path of the relay");
    if (role === "connect" && agent === undefined) return refuse(socket, "409 Conflict", "no agent waits here");
    if (role === "listen" && agent !== undefined) return refuse(socket, "409 Conflict", "an agent waits already");
    if (role === "listen" && sockets.clients.size >= MAX_CONNECTIONS)
      return refuse(socket, "429 Too Many Requests", `the relay has ${MAX_CONNECTIONS} connections`);
    sockets.handleUpgrade(request, socket, head, (own) => {
      keepAlive(own);
      if (agent === undefined) return wait(waiting, token, own);
      waiting.delete(token);
      forward(own, agent);
      forward(agent, own);
    });
  });
  await once(server.listen(port, host), "listening");
  return {
    port: (server.address() as AddressInfo).port,
    close: async () => {
      for (const socket of sockets.clients) socket.terminate();
      server.close().closeAllConnections();
      await once(server, "close");
    },
  };
}

function wait(waiting: Map<string, WebSocket>, token: string, agent: WebSocket): void {
  waiting.set(token, agent);
  const timer = setTimeout(() => waiting.get(token) === agent && agent.terminate(), WAIT_MS);
  agent.once("close", () => {
    clearTimeout(timer);
    if (waiting.get(token) === agent) waiting.delete(token);
  });
}

function forward(from: WebSocket, to: WebSocket): void {
  from.on("message", (data) => {
    to.send(data, () => to.bufferedAmount < BUFFER_BYTES && from.resume());
    if (to.readyState === to.OPEN && to.bufferedAmount >= BUFFER_BYTES) from.pause();
  });
  from.once("close", () => {
    to.resume();
    to.close();
  });
}

function refuse(socket: Duplex, status: string, why: string): void {
  socket.on("error", () => {});
  socket.end(`HTTP/1.1 ${status}\r\nConnection: close\r\nContent-Length: ${why.length}\r\n\r\n${why}`, () =>
    socket.destroy(),
  );
}
