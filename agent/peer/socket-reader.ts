import { Socket, type SocketConstructorOpts } from "node:net";
import type { Readable } from "node:stream";

const BUFFER_BYTES = 1024 * 1024;

/**
 * Reads an unencrypted socket into one reused buffer, at less than half the cost of the stream reader `Batches`. It
 * moves the socket's handle to a new `net.Socket`, because Node.js accepts `onread` only in the constructor.
 */
export class SocketReader implements Disposable {
  readonly #socket: Socket;
  #piece: Buffer | undefined;
  #hasEnded = false;
  #wake = () => {};

  /** @param from a TCP socket or a child's output. It must have no buffered data, and is destroyed */
  constructor(from: Readable) {
    const buffer = Buffer.allocUnsafe(BUFFER_BYTES);
    const callback = (length: number) => {
      this.#piece = buffer.subarray(0, length);
      this.#wake();
      // Pause the socket until `next` is called again.
      return false;
    };
    const handle: unknown = Reflect.get(from, "_handle");
    Reflect.set(from, "_handle", null);
    from.destroy();
    this.#socket = new Socket({ handle, onread: { buffer, callback } } as SocketConstructorOpts);
    this.#socket.on("end", () => (this.#hasEnded = true));
    for (const event of ["end", "error", "close"]) this.#socket.on(event, () => this.#wake());
    if (!handle) this.#socket.destroy();
  }

  /**
   * The socket's next bytes, or undefined at its end. **The next call overwrites them.** Calls must not overlap.
   * @throws the error of the socket
   */
  async next(): Promise<Buffer | undefined> {
    while (this.#piece === undefined && !this.#hasEnded) {
      if (this.#socket.destroyed) throw this.#socket.errored ?? new Error("closed before its end");
      this.#socket.resume();
      await new Promise<void>((resolve) => (this.#wake = resolve));
    }
    const piece = this.#piece;
    this.#piece = undefined;
    return piece;
  }

  [Symbol.dispose](): void {
    this.#socket.destroy();
  }
}
