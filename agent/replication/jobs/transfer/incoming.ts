/** Reads an incoming stream, from TLS frames or an unencrypted socket. Each read overwrites the previous chunk. */
import { setImmediate } from "node:timers/promises";
import type { Connection, Limit, SocketReader } from "../../../peer/index.ts";
import {
  ALIVE_EVERY_MS,
  connectionLost,
  type Frame,
  protocolError,
  type Report,
  reportWaiting,
  SENDER_GAVE_UP,
  SILENCE_MS,
  stopwatch,
} from "../../../peer/index.ts";
import { withinStall } from "./child.ts";

/** The chunks of an incoming replication stream. Iteration throws a QuorateError if the stream is cut short. */
export type Incoming = (stopped: AbortSignal) => AsyncIterable<Buffer>;

/** How far a sender may be ahead of a rate-limited receiver. With a round trip of 1 ms, this allows 500 MB/s. */
export const WINDOW_BYTES = 512 * 1024;
const FRAMES_AT_ONCE = 256;
const PROGRESS_EVERY_MS = 250;

/** Reads a stream from frames on the TLS connection. @param sender whether it supports zstd and flow control */
export function framed(
  connection: Connection,
  sender: { zstd?: true; paced?: true },
  limit: Limit | undefined,
): Incoming {
  const firstDueAt = limit && sender.paced ? 0 : Infinity;
  return async function* (stopped) {
    const timed = reportWaiting(stopwatch, (waits) => sender.zstd && report(connection, { waits }));
    for (let taken = 0, dueAt = firstDueAt, frames = 1; ; frames++) {
      // Yield regularly, so that many tiny frames do not starve the event loop.
      if (frames % FRAMES_AT_ONCE === 0) await setImmediate();
      if (taken >= dueAt) {
        await withinStall("pacing the sender", connection.send({ upTo: taken + WINDOW_BYTES } satisfies Report));
        dueAt = taken + WINDOW_BYTES / 4;
      }
      const frame = await timed(connection.reader.next(SILENCE_MS));
      if (frame.type !== "data") return requireEnd(frame);
      const onWire = frame.compressedBytes ?? frame.bytes.length;
      if (limit) await timed(limit.take(onWire, stopped));
      taken += onWire;
      yield frame.bytes;
    }
  };
}

/** Reads a replication stream from an unencrypted socket. Only an `End` frame over TLS, not EOF, proves it complete. */
export function bare(connection: Connection, socket: SocketReader): Incoming {
  return async function* (stopped) {
    let failure: unknown;
    const fail = (error: unknown) => {
      failure ??= error;
      socket[Symbol.dispose]();
    };
    stopped.addEventListener("abort", () => fail(connectionLost("the stream was stopped")));
    let [isAnnounced, waitsSinceMs] = [false, Number.POSITIVE_INFINITY];
    const end = connection.reader.next(SILENCE_MS).then(requireEnd);
    end.then(() => (isAnnounced = true), fail);
    // The sender's `End` frame comes over TLS, and can overtake the last data on the unencrypted socket. No heartbeats
    // are read after `End`, so this timer detects a connection that is lost before those data arrive.
    using _watch = setInterval(() => {
      if (isAnnounced && stopwatch.elapsedMs() - waitsSinceMs > SILENCE_MS)
        fail(connectionLost("the last data did not come"));
    }, ALIVE_EVERY_MS);
    const next = () => socket.next().catch((error: Error) => Promise.reject(failure ?? connectionLost(error.message)));
    for (let bytes = 0, dueMs = 0; ;) {
      waitsSinceMs = stopwatch.elapsedMs();
      const piece = await withinStall("reading the volume on the source", next());
      waitsSinceMs = Number.POSITIVE_INFINITY;
      if (piece === undefined) return withinStall("ending the stream", end);
      bytes += piece.length;
      if (stopwatch.elapsedMs() >= dueMs) {
        report(connection, { bytes });
        dueMs = stopwatch.elapsedMs() + PROGRESS_EVERY_MS;
      }
      yield piece;
    }
  };
}

function report(connection: Connection, what: Report): void {
  // Ignore a failure to send this feedback to the sender: the next read detects a lost connection.
  connection.send(what).catch(() => {});
}

function requireEnd(frame: Frame): void {
  if (frame.type === "data") throw protocolError("data beside a stream in the clear");
  if (frame.type === "end") return;
  const { message } = (frame.value ?? {}) as { message?: unknown };
  throw connectionLost(`${SENDER_GAVE_UP}: ${typeof message === "string" ? message : "no reason given"}`);
}
