import { pipeline } from "node:stream/promises";
import { createWebSocketStream, type WebSocket } from "ws";
import { classify } from "../../lib/errors.ts";
import { type GuestSession, openGuest } from "../console/index.ts";
import { clock } from "../shared/command-line.ts";
import type { Connection } from "../shared/connection.ts";
import { sanitize } from "../shared/sanitize.ts";
import type { ConsoleOpening } from "./model.ts";

/** Pipes a browser's WebSocket to a guest's console. The browser reconnects if the guest moves. Never throws. */
export async function serveConsole(page: WebSocket, connection: Connection, request: GuestSession): Promise<void> {
  const left = new AbortController();
  page.once("close", () => left.abort());
  const sendOpening = (opening: ConsoleOpening) => page.send(JSON.stringify(opening));
  try {
    const session = request.type === "Serial" ? { ...request, replay: true } : request;
    const { tunnel, replayed, node } = await openGuest({ ...connection, clock, signal: left.signal }, session);
    if (left.signal.aborted) return void tunnel.destroy();
    sendOpening({ node, replayed: replayed.toString("base64") });
    const stream = createWebSocketStream(page);
    await Promise.race([pipeline(stream, tunnel), pipeline(tunnel, stream)].map((each) => each.catch(() => {})));
    tunnel.destroy();
  } catch (error) {
    const failure = classify(error);
    const retry = failure.class === "transient" || failure.reason === "NotStarted";
    sendOpening({
      error: sanitize(failure.message),
      retry,
      isFinal: /^(Forbidden|GuestNotFound)$/.test(failure.reason),
    });
  }
  page.close();
}
