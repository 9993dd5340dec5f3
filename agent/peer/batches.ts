import { Socket } from "node:net";
import type { Readable, Writable } from "node:stream";

/** The stream is paused when this many bytes are unread. */
const FULL_BYTES = 512 * 1024;

/**
 * Reads a stream into two alternating buffers, so that Node's own chunks (64 KiB or less) can be freed at once. They
 * would otherwise cause a full garbage collection every 50 MB, which costs more than the transfer itself.
 */
export class Batches {
  readonly #stream: Readable;
  #filling = Buffer.alloc(0);
  #lent = Buffer.alloc(0);
  #length = 0;
  #wake: (() => void) | undefined;

  /** @param stream must have no other reader */
  constructor(stream: Readable) {
    this.#stream = stream;
    stream.on("data", (chunk: Buffer<ArrayBuffer>) => this.#add(chunk));
    for (const event of ["end", "error", "close"]) stream.on(event, () => this.#wakeSoon());
  }

  /**
   * The bytes received since the last call, or undefined at the end. **The next call overwrites them.** Calls must not
   * overlap.
   * @throws the stream's error, or a timeout if nothing arrives for `silenceMs`
   */
  async next(silenceMs: number): Promise<Buffer | undefined> {
    const stream = this.#stream;
    while (this.#length === 0) {
      if (stream.readableEnded) return undefined;
      if (stream.destroyed) throw stream.errored ?? new Error("closed before its end");
      const { promise, resolve, reject } = Promise.withResolvers<void>();
      const timer = setTimeout(() => reject(new Error(`the other side was silent for ${silenceMs} ms`)), silenceMs);
      this.#wake = resolve;
      await promise;
      clearTimeout(timer);
    }
    const batch = this.#filling.subarray(0, this.#length);
    [this.#filling, this.#lent, this.#length] = [this.#lent, this.#filling, 0];
    stream.resume();
    return batch;
  }

  #add(chunk: Buffer<ArrayBuffer>): void {
    const needed = this.#length + chunk.length;
    if (needed > this.#filling.length) this.#filling = Buffer.concat([this.#filling], 2 * needed);
    this.#filling.set(chunk, this.#length);
    this.#length = needed;
    // Free the chunk's memory without waiting for the GC. That is safe only for sockets, which never reuse a chunk.
    if (this.#stream instanceof Socket && chunk.length === chunk.buffer.byteLength) chunk.buffer.transfer(0);
    if (needed >= FULL_BYTES) this.#stream.pause();
    this.#wakeSoon();
  }

  /** Wakes the reader after the remaining I/O of this event loop iteration, so that batches are larger. */
  #wakeSoon(): void {
    if (this.#wake !== undefined) setImmediate(this.#wake);
    this.#wake = undefined;
  }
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
