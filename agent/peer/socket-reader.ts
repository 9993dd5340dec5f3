import { Socket, type SocketConstructorOpts } from "node:net";
import type { Readable } from "node:stream";
import { Arrivals, GATHER_MS } from "./arrivals.ts";

const BUFFER_BYTES = 1024 * 1024;

/**
 * Reads bulk data from an unencrypted socket into one reused buffer, without the copy that `Batches` makes. It
 * moves the socket's handle to a new `net.Socket`, because Node.js accepts `onread` only in the constructor.
 */
export class SocketReader implements Disposable {
  readonly #socket: Socket;
  readonly #arrivals = new Arrivals();
  readonly #buffer = Buffer.allocUnsafe(BUFFER_BYTES);
  /** The unread part of the buffer. */
  #start = 0;
  #end = 0;
  #isBulk = false;

  /** @param from a TCP socket or a child's output. It must have no buffered data, and is destroyed */
  constructor(from: Readable) {
    const buffer = () => this.#buffer.subarray(this.#end % BUFFER_BYTES);
    const callback = (length: number) => {
      this.#end += length;
      this.#arrivals.notify(this.#end - this.#start);
      // A full buffer pauses the socket.
      return this.#end < BUFFER_BYTES;
    };
    const handle: unknown = Reflect.get(from, "_handle");
    Reflect.set(from, "_handle", null);
    from.destroy();
    this.#socket = new Socket({ handle, onread: { buffer, callback } } as SocketConstructorOpts);
    for (const event of ["end", "error", "close"]) this.#socket.on(event, () => this.#arrivals.notify());
    if (!handle) this.#socket.destroy();
  }

  /**
   * The socket's next bytes, or undefined at its end. **The next call overwrites them.** Calls must not overlap.
   * @throws the error of the socket
   */
  async next(): Promise<Buffer | undefined> {
    const socket = this.#socket;
    if (this.#start === BUFFER_BYTES) [this.#start, this.#end, this.#isBulk] = [0, 0, true];
    if (this.#end < BUFFER_BYTES && socket.readable) {
      socket.resume();
      if (this.#isBulk) await this.#arrivals.wait(BUFFER_BYTES - this.#start, GATHER_MS);
    }
    while (this.#start === this.#end) {
      if (socket.readableEnded) return undefined;
      if (socket.destroyed) throw socket.errored ?? new Error("closed before its end");
      await this.#arrivals.wait(1);
    }
    const piece = this.#buffer.subarray(this.#start, this.#end);
    this.#start = this.#end;
    return piece;
  }

  [Symbol.dispose](): void {
    this.#socket.destroy();
  }
}
