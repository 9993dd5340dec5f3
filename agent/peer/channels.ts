/**
 * Channels of a live migration. Each is a separate connection that begins with one request, and then carries either
 * control messages or a socket's bytes in both directions. Only the socket data of an `Insecure` migration bypasses
 * TLS.
 */

import type { Socket } from "node:net";
import { QuorateError } from "../../lib/errors.ts";
import { only, optional, record, text } from "../runtime/index.ts";
import { Batches, written } from "./batches.ts";
import type { Connection } from "./connection.ts";
import { endFrame } from "./frames.ts";
import { refusal, resultIn, SILENCE_MS } from "./messages.ts";
import { followInvitation, type PlainStreams } from "./plain-streams.ts";
import type { Limit } from "./rate-limit.ts";
import { VERSION } from "./version.ts";

/** Tunnelled sockets may idle forever. The heartbeat on the migration's control connection detects a lost peer. */
const NO_TIMEOUT_MS = 2 ** 30;

const request = record({ migration: text, stream: optional(text), bare: optional(only(true)) });

export interface ChannelRequest {
  /** The Migration's uid, or a fixed name if the channel serves synchronous replication. */
  readonly migration: string;
  /** The name of the socket to tunnel between the agents. Absent if the connection carries control messages. */
  readonly stream?: string;
}

/** Accepts another agent's request for a channel by returning the function that serves it. Throws to refuse. */
export type ChannelHandler = (peer: string, request: ChannelRequest) => Promise<(channel: Channel) => Promise<void>>;

export class Channel {
  readonly #connection: Connection;
  readonly #plain: Socket | undefined;
  readonly #stopHeartbeat: () => void;
  readonly #limit: Limit | undefined;

  /** @param limit the host's bandwidth limit. It always applies, so that migrations cannot starve corosync */
  constructor(connection: Connection, plain?: Socket, limit?: Limit) {
    this.#limit = limit;
    this.#connection = connection;
    this.#plain = plain;
    this.#stopHeartbeat = connection.keepAlive();
  }

  /** Sends a request and returns the reply. Calls must not overlap. @throws the remote error, or ConnectionLost */
  async ask(question: object): Promise<unknown> {
    await this.#connection.send(question);
    return nextAnswer(this.#connection);
  }

  /** Answers requests until the channel closes or times out. */
  async answer(handle: (question: unknown) => Promise<unknown>): Promise<void> {
    for (;;) {
      const frame = await this.#connection.reader.next(SILENCE_MS).catch(() => undefined);
      if (frame?.type !== "message") return;
      const answer = await handle(frame.value).then((result) => ({ ok: true, result }), refusal);
      await this.#connection.send(answer).catch(() => {});
    }
  }

  /** Tunnels the socket until both sides end or one fails. Never throws: a failure just closes the socket. */
  async carry(socket: Socket, beforeSending: (bytes: number) => Promise<void> | void = () => {}): Promise<void> {
    const [connection, plain] = [this.#connection, this.#plain];
    const own = new Batches(socket.on("error", () => {}));
    const theirs = plain && new Batches(plain.resume());
    const next = async () => {
      if (theirs !== undefined) return theirs.next(NO_TIMEOUT_MS);
      const frame = await connection.reader.next(NO_TIMEOUT_MS);
      return frame.type === "data" ? frame.bytes : undefined;
    };
    const send = async () => {
      for (let bytes = await own.next(NO_TIMEOUT_MS); bytes; bytes = await own.next(NO_TIMEOUT_MS)) {
        await this.#limit?.take(bytes.length);
        await beforeSending(bytes.length);
        await (plain === undefined ? connection.sendData(bytes, false) : written(plain, bytes));
      }
      if (plain === undefined) await connection.sendFrame(endFrame);
      else plain.end();
    };
    const receive = async () => {
      for (let bytes = await next(); bytes; bytes = await next()) await written(socket, bytes);
      socket.end();
    };
    await Promise.all([send(), receive()]).catch(() => {});
    socket.destroy();
    this.close();
  }

  close(): void {
    this.#stopHeartbeat();
    this.#plain?.destroy();
    this.#connection.destroy();
  }
}

/** Opens a channel as the client. */
export async function openChannel(
  connection: Connection,
  requested: ChannelRequest,
  { limit, isInsecure }: { readonly limit?: Limit | undefined; readonly isInsecure?: boolean | undefined },
): Promise<Channel> {
  try {
    const bare = isInsecure && requested.stream !== undefined;
    await connection.send({ version: VERSION, op: "channel", ...requested, ...(bare && { bare }) });
    const answer = await nextAnswer(connection);
    if (!bare) return new Channel(connection, undefined, limit);
    const plain = await followInvitation(connection, answer);
    // Await the server's acceptance of the unencrypted socket, or it could read data along with the socket's token.
    await nextAnswer(connection).catch((error: unknown) => {
      plain.destroy();
      throw error;
    });
    return new Channel(connection, plain, limit);
  } catch (error) {
    connection.destroy();
    throw error;
  }
}

/** @param name restricts the check to the channel with this fixed name */
export function asksForChannel(message: unknown, name?: string): boolean {
  const { op, migration } = (message ?? {}) as { op?: unknown; migration?: unknown };
  return op === "channel" && (name === undefined || migration === name);
}

export async function serveChannel(
  message: unknown,
  from: { readonly peer: string; readonly connection: Connection; readonly plain: PlainStreams },
  handler: ChannelHandler | undefined,
): Promise<void> {
  const { peer, connection, plain } = from;
  if (handler === undefined) throw new QuorateError("NotSupported", "this agent receives no live migrations");
  const { bare, ...requested } = request(message, "request");
  const use = await handler(peer, requested);
  const channel = new Channel(connection, bare ? await plain.inviteSocket(connection) : undefined);
  try {
    await connection.send({ ok: true, result: "ready" });
    await use(channel);
  } finally {
    channel.close();
  }
}

async function nextAnswer(connection: Connection): Promise<unknown> {
  const frame = await connection.reader.next(SILENCE_MS);
  if (frame.type === "message") return resultIn(frame.value);
  throw new QuorateError("ProtocolError", "the other side answered with a stream");
}
