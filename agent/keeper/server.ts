import { once } from "node:events";
import { mkdirSync, rmSync } from "node:fs";
import { connect, createServer, type Server, type Socket } from "node:net";
import { dirname } from "node:path";
import { OPERATIONS, type OverrideLimit, Refused, type Reply, type Request } from "./protocol.ts";

const MAX_LINE = 4096;
const IDLE_MS = 30_000;
const MAX_CONNECTIONS = 16;

/**
 * Serves the keeper's JSON-lines protocol on a unix socket that only root may use.
 * @param handle throws Refused to reject a request
 * @throws Error if another keeper listens there
 */
export async function listen(path: string, handle: (request: Request) => Promise<Reply>): Promise<Server> {
  if (await isAnswered(path)) throw new Error(`another keeper answers on ${path}`);
  mkdirSync(dirname(path), { recursive: true });
  rmSync(path, { force: true });
  const server = createServer((socket) => converse(socket, handle));
  server.maxConnections = MAX_CONNECTIONS;
  const umask = process.umask(0o177);
  try {
    await new Promise<void>((resolve, reject) => server.once("error", reject).listen(path, resolve));
  } finally {
    process.umask(umask);
  }
  return server;
}

async function isAnswered(path: string): Promise<boolean> {
  const socket = connect(path);
  const isConnected = await once(socket, "connect").then(Boolean, () => false);
  socket.destroy();
  return isConnected;
}

function converse(socket: Socket, handle: (request: Request) => Promise<Reply>): void {
  let pending = "";
  let turn = Promise.resolve();
  socket.setEncoding("utf8");
  socket.setTimeout(IDLE_MS, () => socket.destroy());
  // An error on a client's connection must not crash the keeper.
  socket.on("error", () => socket.destroy());
  socket.on("data", (chunk: string) => {
    pending += chunk;
    const lines = pending.split("\n");
    pending = lines.pop() ?? "";
    if (pending.length > MAX_LINE) socket.destroy();
    for (const line of lines) {
      turn = turn.then(async () => {
        const reply = await answer(line, handle);
        if (socket.writable) socket.write(`${JSON.stringify(reply)}\n`);
      });
    }
  });
}

async function answer(line: string, handle: (request: Request) => Promise<Reply>): Promise<Reply> {
  try {
    const { op: name, sentAtMs, override }: Record<string, unknown> = Object(JSON.parse(line));
    const op = OPERATIONS.find((each) => each === name);
    if (op === undefined) throw new Refused("UnknownOperation", `"op" must be one of ${OPERATIONS.join(", ")}`);
    if (override !== undefined) return await handle({ op, override: limitIn(override) });
    return await handle(typeof sentAtMs === "number" ? { op, sentAtMs } : { op });
  } catch (error) {
    const reason = error instanceof Refused ? error.reason : error instanceof SyntaxError ? "NotJson" : "KeeperError";
    return { ok: false, reason, message: error instanceof Error ? error.message : String(error) };
  }
}

/** Validates the limits of a quorum override (`Cluster.spec.quorumOverride`) in a request. @throws Refused */
function limitIn(given: unknown): OverrideLimit {
  const { expirationTime, endsAtMs, neededVotes } = (given ?? {}) as Record<string, unknown>;
  if (typeof expirationTime === "string" && typeof endsAtMs === "number" && typeof neededVotes === "number")
    return { expirationTime, endsAtMs, neededVotes };
  throw new Refused("InvalidOverride", '"override" needs expirationTime (text), endsAtMs and neededVotes (numbers)');
}
