import { createServer, type TLSSocket } from "node:tls";
import { classify, QuorateError } from "../../../../lib/errors.ts";
import {
  ANSWER_WITHIN_MS,
  answerToHello,
  asksForChannel,
  type ChannelHandler,
  Connection,
  IDLE_MS,
  Listeners,
  limitUnproven,
  MAX_REQUEST_BYTES,
  messageIn,
  PlainStreams,
  parseRequest,
  peerNode,
  type Request,
  type Result,
  refusal,
  requireVersion,
  SHUTDOWN_CHANNEL,
  SILENCE_MS,
  serveChannel,
  TLS_SETTINGS,
  type TlsIdentity,
} from "../../../peer/index.ts";
import { abortReceives, answer, type Receive, requireMember, type ServedVolumes, type Streams } from "./answer.ts";

const HANDSHAKE_WITHIN_MS = 10_000;
const REQUEST_WITHIN_MS = 10_000;
/**
 * The most authenticated connections that one node may have open. It lets all the node's replication jobs connect at
 * once, but keeps a compromised node from exhausting the server.
 */
export const PROVEN_LIMIT = 100;
const FINISH_WITHIN_MS = 5_000;

export interface TransferServerOptions extends ServedVolumes {
  readonly identity: TlsIdentity;
  /** Returns the handler for connections that carry a live migration instead of replication requests. */
  readonly channels?: () => ChannelHandler | undefined;
  readonly listen: { readonly address: string; readonly port: number };
  /** Time limit for the TLS handshake; 10 s by default. */
  readonly handshakeWithinMs?: number;
  /** How long a client may take to send the first request of a connection; 10 s by default. */
  readonly requestWithinMs?: number;
}

export interface TransferServer {
  readonly port: number;
  /** Listens on exactly these addresses, skipping any that the host lacks. Open connections are kept. */
  listenOn(addresses: readonly string[]): Promise<void>;
  /** Uses a renewed certificate for new connections. */
  setIdentity(identity: TlsIdentity): void;
  /**
   * Ends all transfers into this guest's volumes, and waits until their commands have ended. Call it before the guest
   * is started here.
   */
  abortReceives(vmid: number): Promise<void>;
  close(): Promise<void>;
}

/** Serves the volumes of this node to the other nodes of its cluster, over TLS with certificates on both sides. */
export async function startTransferServer(options: TransferServerOptions): Promise<TransferServer> {
  const receives = new Map<string, Receive>();
  const open = new Set<TLSSocket>();
  const server = createServer({
    ...options.identity,
    ...TLS_SETTINGS,
    requestCert: true,
    rejectUnauthorized: true,
    handshakeTimeout: options.handshakeWithinMs ?? HANDSHAKE_WITHIN_MS,
  });
  const plain = new PlainStreams(options.listen.port === 0 ? 0 : options.listen.port + 1);
  const proven = new Map<string, number>();
  const unproven = limitUnproven(server, options.log);
  server.on("tlsClientError", (error, socket) => {
    options.log.warn({ peer: socket.remoteAddress, reason: error.message }, "refused a connection");
    // Node.js does not close the socket after a failed handshake.
    socket.destroy();
  });
  server.on("secureConnection", (socket) => {
    unproven.isProven(socket);
    open.add(socket);
    socket.once("close", () => open.delete(socket));
    socket.setKeepAlive(true, 10_000);
    serve(socket, proven, options, { receives, plain }).catch((error: unknown) => {
      options.log.error({ err: error }, "a transfer connection failed");
      socket.destroy();
    });
  });
  const listeners = new Listeners(options.listen.port, (socket) => server.emit("connection", socket));
  await listeners.listenOn([options.listen.address]);
  return {
    port: listeners.port,
    listenOn: (addresses) => listeners.listenOn(addresses),
    setIdentity: (identity) => server.setSecureContext({ ...identity, ...TLS_SETTINGS }),
    abortReceives: (vmid) => abortReceives(receives, vmid),
    close: async () => {
      await listeners.listenOn([]);
      await abortReceives(receives);
      unproven.close();
      for (const socket of open) socket.destroy();
    },
  };
}

/** Counts a node's open, authenticated connections. @throws QuorateError TooManyConnections beyond `PROVEN_LIMIT` */
function countProven(socket: TLSSocket, node: string, proven: Map<string, number>): void {
  const before = proven.get(node) ?? 0;
  if (before >= PROVEN_LIMIT) {
    const message = `node "${node}" has ${PROVEN_LIMIT} connections already; try again later`;
    throw new QuorateError("TooManyConnections", message);
  }
  proven.set(node, before + 1);
  socket.once("close", () => {
    const left = (proven.get(node) ?? 1) - 1;
    if (left === 0) proven.delete(node);
    else proven.set(node, left);
  });
}

async function serve(
  socket: TLSSocket,
  proven: Map<string, number>,
  options: TransferServerOptions,
  streams: Required<Streams>,
): Promise<void> {
  const { requestWithinMs = REQUEST_WITHIN_MS } = options;
  const connection = new Connection(socket, MAX_REQUEST_BYTES);
  try {
    const peer = peerNode(socket);
    countProven(socket, peer, proven);
    const refused = await requireMember(options, peer).catch(classify);
    if (refused && refused.reason !== "OutOfTouch") throw refused;
    let message = messageIn(await connection.reader.next(requestWithinMs));
    const greeting = answerToHello(message);
    if (greeting !== undefined) {
      await connection.send({ ok: true, result: greeting });
      message = messageIn(await connection.reader.next(requestWithinMs));
    }
    // A cluster shutdown must work without the API server. Its handler admits only members of corosync.
    if (refused && !asksForChannel(message, SHUTDOWN_CHANNEL)) throw refused;
    if (asksForChannel(message))
      return await serveChannel(message, { peer, connection, plain: streams.plain }, options.channels?.());
    await serveRequests(connection, message, async (request) => {
      // With heartbeats, the client can distinguish a slow request from a lost link, and retry over another.
      using _heartbeat = { [Symbol.dispose]: connection.keepAlive(ANSWER_WITHIN_MS - SILENCE_MS) };
      await requireMember(options, peer);
      return await answer(request, peer, connection, options, streams);
    });
  } catch (error) {
    const { reason, message } = classify(error);
    options.log.warn({ peer: socket.remoteAddress, reason, message }, "a transfer request failed");
    await connection.send(refusal(error)).catch(() => {});
  }
  await connection.finish(FINISH_WITHIN_MS);
}

/** Answers all requests of a connection. Throws on the first failure, which the caller reports to the client. */
export async function serveRequests(
  connection: Connection,
  first: unknown,
  handle: (request: Request) => Promise<Result>,
): Promise<void> {
  let message = first;
  do {
    requireVersion(message);
    await connection.send({ ok: true, result: await handle(parseRequest(message)) });
    message = await connection.reader.next(IDLE_MS).then(messageIn, () => undefined);
  } while (message !== undefined);
}
