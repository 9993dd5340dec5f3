import { Socket } from "node:net";
import type { Readable, Writable } from "node:stream";

/** With so much unread, the stream has to wait. */
const FULL_BYTES = 512 * 1024;

/**
 * Reads a stream through two buffers that take turns. Node makes a new buffer for every 64 KiB or less. Left to the
 * garbage collector, these cause a full collection every 50 MB, which costs more than the transfer itself.
 */
export class Batches {
  readonly #stream: Readable;
  #filling = Buffer.alloc(0);
  #lent = Buffer.alloc(0);
  #length = 0;
  #wake: (() => void) | undefined;

  /** @param stream nobody else may read it */
  constructor(stream: Readable) {
    this.#stream = stream;
    stream.on("data", (chunk: Buffer<ArrayBuffer>) => this.#add(chunk));
    for (const event of ["end", "error", "close"]) stream.on(event, () => this.#wakeSoon());
  }

  /**
   * All that came since the last call, or undefined at the end. **The next call overwrites these bytes.** One call at a
   * time.
   * @throws the error of the stream, or one of its own if nothing comes for `silenceMs`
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
    // Frees it at once. Only a socket is known to keep no reference to what it has read.
    if (this.#stream instanceof Socket && chunk.length === chunk.buffer.byteLength) chunk.buffer.transfer(0);
    if (needed >= FULL_BYTES) this.#stream.pause();
    this.#wakeSoon();
  }

  /** After the other reads of this turn of the event loop. */
  #wakeSoon(): void {
    if (this.#wake !== undefined) setImmediate(this.#wake);
    this.#wake = undefined;
  }
}

/** Writes, and resolves when the stream needs the bytes no more. Rejects if it fails or closes first. */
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
