import type { Duplex } from "node:stream";
import { QuorateError } from "../../lib/errors.ts";
import { parseJson } from "../../lib/json.ts";
import { Batches } from "./batches.ts";
import { BLOCK_BYTES, decompress } from "./compression.ts";

/**
 * A frame is a type byte, a length (32 bits, big endian) and that many bytes. Only an `End` frame completes a data
 * stream; a connection that closes without one was interrupted.
 */
export const FrameType = { Message: 1, Data: 2, End: 3, Alive: 4, Compressed: 5 } as const;

export type Frame =
  | { readonly type: "message"; readonly value: unknown }
  /** A decompressed chunk of the stream. The next read overwrites it. */
  | { readonly type: "data"; readonly bytes: Buffer; readonly compressedBytes?: number }
  | { readonly type: "end" };

const HEADER_BYTES = 5;
/** The size limit of a reply from another agent, which may list thousands of snapshots for each volume. */
export const MAX_ANSWER_BYTES = 64 * 1024 * 1024;
/**
 * The size limit of a request from another agent; one that names 10,000 snapshots has 1.5 MiB. It is low because any
 * node with a certificate can make this host buffer that much per connection.
 */
export const MAX_REQUEST_BYTES = 4 * 1024 * 1024;

export function messageFrame(value: unknown): Buffer {
  const payload = Buffer.from(JSON.stringify(value));
  return Buffer.concat([header(FrameType.Message, payload.length), payload]);
}

export function header(type: number, length: number): Buffer {
  const bytes = Buffer.alloc(HEADER_BYTES);
  bytes.writeUInt8(type, 0);
  bytes.writeUInt32BE(length, 1);
  return bytes;
}

export const endFrame: Buffer = header(FrameType.End, 0);
export const aliveFrame: Buffer = header(FrameType.Alive, 0);

/** Parses frames from a stream. It reads only slightly ahead of its caller, which provides backpressure. */
export class FrameReader {
  readonly #batches: Batches;
  #pending: Buffer = Buffer.alloc(0);
  #dataLeft = 0;
  #last: Promise<unknown> = Promise.resolve();
  readonly #maxMessageBytes: number;

  /** @param maxMessageBytes a longer message is refused before it is read */
  constructor(stream: Duplex, maxMessageBytes: number) {
    this.#maxMessageBytes = maxMessageBytes;
    this.#batches = new Batches(stream);
  }

  /**
   * The next frame. `Alive` frames are skipped, but reset the timeout. Throws `ConnectionLost` if the connection ends
   * or nothing arrives for `silenceMs`. Concurrent calls get consecutive frames.
   */
  next(silenceMs: number): Promise<Frame> {
    const next = this.#last.then(() => this.#next(silenceMs));
    this.#last = next.catch(() => {});
    return next;
  }

  async #next(silenceMs: number): Promise<Frame> {
    for (;;) {
      if (this.#dataLeft > 0) {
        if (this.#pending.length === 0) await this.#more(silenceMs);
        const bytes = this.#take(Math.min(this.#dataLeft, this.#pending.length));
        this.#dataLeft -= bytes.length;
        return { type: "data", bytes };
      }
      while (this.#pending.length < HEADER_BYTES) await this.#more(silenceMs);
      const type = this.#pending.readUInt8(0);
      const length = this.#pending.readUInt32BE(1);
      this.#take(HEADER_BYTES);
      if (type === FrameType.Data) this.#dataLeft = length;
      else if (type === FrameType.Message) return { type: "message", value: await this.#message(length, silenceMs) };
      else if (type === FrameType.Compressed && length <= BLOCK_BYTES)
        return { type: "data", bytes: await decompress(await this.#whole(length, silenceMs)), compressedBytes: length };
      else if (type === FrameType.End && length === 0) return { type: "end" };
      else if (type !== FrameType.Alive || length !== 0)
        throw protocolError(`frame of type ${type} and length ${length}`);
    }
  }

  async #message(length: number, silenceMs: number): Promise<unknown> {
    if (length > this.#maxMessageBytes) throw protocolError(`message of ${length} bytes`);
    const bytes = await this.#whole(length, silenceMs);
    const message = parseJson(bytes.toString("utf8"));
    if (message === undefined) throw protocolError("a message that is no JSON");
    return message;
  }

  async #whole(length: number, silenceMs: number): Promise<Buffer> {
    const bytes = Buffer.allocUnsafe(length);
    for (let at = 0; at < length;) {
      if (this.#pending.length === 0) await this.#more(silenceMs);
      at += this.#take(length - at).copy(bytes, at);
    }
    return bytes;
  }

  async #more(silenceMs: number): Promise<void> {
    // Copy the bytes of an incomplete frame header, because the next read overwrites their buffer.
    if (this.#pending.length > 0) this.#pending = Buffer.from(this.#pending);
    const batch = await this.#batches
      .next(silenceMs, this.#dataLeft)
      .catch((error: Error) => Promise.reject(connectionLost(error.message)));
    if (batch === undefined) throw connectionLost("the other side closed the connection before it was done");
    this.#pending = this.#pending.length === 0 ? batch : Buffer.concat([this.#pending, batch]);
  }

  #take(length: number): Buffer {
    const taken = this.#pending.subarray(0, length);
    this.#pending = this.#pending.subarray(length);
    return taken;
  }
}

export function connectionLost(why: string): QuorateError {
  return new QuorateError("ConnectionLost", why);
}

export function protocolError(what: string): QuorateError {
  return new QuorateError("ProtocolError", `the other side sent ${what}; are the versions of both agents compatible?`);
}
