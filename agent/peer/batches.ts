import type { Readable, Writable } from "node:stream";
import { Arrivals, GATHER_MS } from "./arrivals.ts";

/** The stream is paused when this many bytes are unread. */
const FULL_BYTES = 512 * 1024;
/** All sockets read into this buffer. Each chunk is copied out before the next read. */
const SCRATCH = Buffer.allocUnsafeSlow(256 * 1024);

/** Reads a stream into two alternating buffers, so that a transfer leaves no work for the garbage collector. */
export class Batches {
  readonly #stream: Readable;
  readonly #arrivals = new Arrivals();
  #filling = Buffer.alloc(0);
  #lent = Buffer.alloc(0);
  #length = 0;

  /** @param stream must have no other reader */
  constructor(stream: Readable) {
    this.#stream = stream;
    stream.on("data", (chunk: Buffer) => this.#add(chunk));
    for (const event of ["end", "error", "close"]) stream.on(event, () => this.#arrivals.notify());
    // Chunks that the stream has buffered must come first. `read` emits them as `data` events.
    while (stream.readableLength > 0) stream.read();
    readIntoScratch(stream, (length) => this.#add(new Uint8Array(SCRATCH.buffer, 0, length)));
  }

  /**
   * The bytes received since the last call, or undefined at the end. **The next call overwrites them.** Calls must not
   * overlap.
   * @param expected how many bytes are known to be in transit. The call waits briefly for all of them
   * @throws the stream's error, or a timeout if nothing arrives for `silenceMs`
   */
  async next(silenceMs: number, expected = 0): Promise<Buffer | undefined> {
    const stream = this.#stream;
    const wanted = Math.min(expected, FULL_BYTES);
    if (this.#length < wanted) await this.#arrivals.wait(wanted, GATHER_MS);
    while (this.#length === 0) {
      if (stream.readableEnded) return undefined;
      if (stream.destroyed) throw stream.errored ?? new Error("closed before its end");
      if (!(await this.#arrivals.wait(1, silenceMs))) throw new Error(`the other side was silent for ${silenceMs} ms`);
    }
    const batch = this.#filling.subarray(0, this.#length);
    [this.#filling, this.#lent, this.#length] = [this.#lent, this.#filling, 0];
    stream.resume();
    return batch;
  }

  #add(chunk: Uint8Array): void {
    const needed = this.#length + chunk.length;
    if (needed > this.#filling.length) this.#filling = Buffer.concat([this.#filling], 2 * needed);
    this.#filling.set(chunk, this.#length);
    this.#length = needed;
    if (needed >= FULL_BYTES) this.#stream.pause();
    this.#arrivals.notify(needed);
  }
}

/**
 * Applies Node's `onread` option to an open socket, which saves an allocation and a `data` event for each TLS record.
 * Servers do not offer the option, so this sets its private fields. A stream without them keeps emitting `data`.
 */
function readIntoScratch(stream: Readable, onRead: (length: number) => void): void {
  const fields = Object.getOwnPropertySymbols(stream);
  const [buffer, callback] = ["kBuffer", "kBufferCb"].map((name) => fields.find((key) => key.description === name));
  const handle = (stream as { _handle?: { useUserBuffer?(buffer: Buffer): void } | null })._handle;
  if (buffer === undefined || callback === undefined || handle?.useUserBuffer === undefined) return;
  Object.assign(stream, { [buffer]: SCRATCH, [callback]: onRead });
  handle.useUserBuffer(SCRATCH);
}

/** Writes the bytes, and resolves when their buffer may be reused. Rejects if the stream fails or closes first. */
export function written(stream: Writable, bytes: Buffer): Promise<void> {
  return new Promise((resolve, reject) => {
    const onClose = () => reject(new Error("closed before all was written"));
    stream.once("close", onClose);
    stream.write(bytes, (error) => {
      stream.off("close", onClose);
      if (error) reject(error);
      else resolve();
    });
  });
}
