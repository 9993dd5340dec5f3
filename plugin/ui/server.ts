/**
 * The HTTP server of `kubectl quorate ui`. It serves static files, and WebSockets for views, forms and consoles. It
 * never proxies a browser's request to the API server.
 */
import { createHash, randomBytes, timingSafeEqual } from "node:crypto";
import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { extname } from "node:path";
import { WebSocketServer } from "ws";
import { QuorateError } from "../../lib/errors.ts";
import { named } from "../../lib/named.ts";
import { clock } from "../shared/command-line.ts";
import type { Connection, ConnectionFlags } from "../shared/connection.ts";
import { WatchedObjects } from "../shared/watched-objects.ts";
import { readStatus } from "../status/watch-status.ts";
import { serveConsole } from "./consoles.ts";
import { pageFiles } from "./files.ts";
import { serveForm } from "./forms/socket.ts";
import { serveLoad, subjectAt } from "./load/serve.ts";
import { UsageSessions } from "./load/sessions.ts";
import { Rights } from "./rights.ts";
import { type Backend, serveViews } from "./session.ts";

export interface Ui extends AsyncDisposable {
  /** The page's URL, including the secret access token. */
  readonly url: string;
}

const INDEX = "ui/page/index.html";
/** The WebSocket message limit, which must fit a paste into a console and a chunk of an upload. */
const MAX_MESSAGE_BYTES = 1024 * 1024;
const TYPES: Readonly<Record<string, string>> = {
  ".html": "text/html",
  ".css": "text/css",
  ".svg": "image/svg+xml",
  ".txt": "text/plain",
};

/** Starts the local web server of `kubectl quorate ui`. @throws QuorateError NoCluster, PortNotOpened; ApiError */
export async function serveUi(connection: Connection, options: { port: number; flags: ConnectionFlags }): Promise<Ui> {
  const { client, namespace } = connection;
  await using undo = new AsyncDisposableStack();
  const objects = undo.use(new WatchedObjects(client, namespace, clock));
  await readStatus(objects, namespace);
  const user = await client.userName().catch(() => undefined);
  const backend: Backend = {
    ...connection,
    objects,
    user,
    rights: new Rights(connection, clock),
    flags: options.flags,
  };
  const usage = undo.use(new UsageSessions(connection));
  const token = randomBytes(24).toString("base64url");
  const serveFile = fileServer();
  const sockets = new WebSocketServer({ noServer: true, maxPayload: MAX_MESSAGE_BYTES });
  const server = createServer((request, response) => serveFile(request, admitted(request, token), response));
  server.on("upgrade", (request, socket, head) => {
    socket.on("error", () => {});
    // Browsers always send Origin with a WebSocket request, so refuse one without it.
    const path = request.headers.origin === undefined ? undefined : admitted(request, token);
    const [, type, guest = ""] = /^(Serial|VNC)\/([a-z0-9][a-z0-9.-]{0,252})$/.exec(path ?? "") ?? [];
    const load = subjectAt(path);
    const [, form, subject = ""] = /^form\/(\w{1,20})(?:\/([a-z0-9][a-z0-9.-]{0,252}))?$/.exec(path ?? "") ?? [];
    if (path !== "views" && type === undefined && form === undefined && load === undefined)
      return void socket.end("HTTP/1.1 403 Forbidden\r\n\r\n");
    sockets.handleUpgrade(request, socket, head, (page) => {
      page.on("error", () => {});
      if (type === "Serial" || type === "VNC") void serveConsole(page, connection, { name: guest, type });
      else if (form !== undefined) serveForm(page, connection, form, subject);
      else if (load !== undefined) serveLoad(page, { objects, namespace, usage }, load);
      else serveViews(page, backend);
    });
  });
  await once(server.listen({ port: options.port, host: "127.0.0.1" }), "listening").catch((cause: Error) => {
    throw new QuorateError("PortNotOpened", `${cause.message}; choose another with --port, or leave that out`);
  });
  undo.defer(() => {
    for (const page of sockets.clients) page.terminate();
    server.close().closeAllConnections();
  });
  const running = undo.move();
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/${token}/`;
  return { url, [Symbol.asyncDispose]: () => running.disposeAsync() };
}

/**
 * Authenticates a request, and returns the path after the token, or undefined to refuse it. Checking `Host` stops DNS
 * rebinding, and checking `Origin` stops other sites. Any port is allowed, for `ssh -L`. The token is not a cookie,
 * because browsers send cookies to all ports of a host.
 */
function admitted({ headers: { host = "", origin }, url = "" }: IncomingMessage, token: string): string | undefined {
  if (!/^(127\.0\.0\.1|localhost|\[::1\])(:\d+)?$/.test(host)) return undefined;
  if (origin !== undefined && origin !== `http://${host}`) return undefined;
  const [, given = "", path] = /^\/([^/?]*)\/([^?]*)/.exec(url) ?? [];
  return timingSafeEqual(sha256(given), sha256(token)) ? path : undefined;
}

function fileServer(): (request: IncomingMessage, path: string | undefined, response: ServerResponse) => void {
  const files = pageFiles();
  const importMap = /<script type="importmap">(.*?)<\/script>/s.exec(files[INDEX] ?? "")?.[1] ?? "";
  const policy = [
    "default-src 'none'",
    `script-src 'self' 'sha256-${sha256(importMap).toString("base64")}'`,
    // The Content-Security-Policy must allow inline styles, because xterm.js creates style elements.
    "style-src 'self' 'unsafe-inline'",
    "img-src 'self' data:",
    "connect-src 'self'",
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
  ];
  const headers = {
    "content-security-policy": policy.join("; "),
    "cross-origin-opener-policy": "same-origin",
    "cross-origin-resource-policy": "same-origin",
    "referrer-policy": "no-referrer",
    "x-content-type-options": "nosniff",
    "cache-control": "no-store",
  };
  return ({ method }, path, response) => {
    const answer = (status: number, text: string, type = "text/plain") =>
      void response.writeHead(status, { ...headers, "content-type": `${type}; charset=utf-8` }).end(text);
    if (path === undefined)
      return answer(403, "Open the whole address that kubectl quorate ui has printed. Each start has a new one.\n");
    if (method !== "GET" && method !== "HEAD") return answer(405, "Only GET is served.\n");
    const name = path === "" ? INDEX : path;
    const text = named(files, name);
    if (text === undefined) return answer(404, "There is no such file.\n");
    answer(200, text, TYPES[extname(name)] ?? "text/javascript");
  };
}

function sha256(text: string): Buffer {
  return createHash("sha256").update(text).digest();
}
