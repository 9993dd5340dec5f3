import { QuorateError } from "../../../lib/errors.ts";

const CHUNK_BYTES = 512 << 10;
/** How many chunks of an upload are requested from the browser in advance, to hide latency, as over `ssh -L`. */
const READ_AHEAD = 8;

/** Reads a file that the user has selected in a form, by requesting byte ranges from the browser. */
export class BrowserFile {
  readonly #ask: (start: number, end: number) => void;
  /** The resolvers of the pending reads. The browser answers in request order. */
  readonly #waiting: ((chunk: Buffer) => void)[] = [];
  #isClosed = false;

  constructor(ask: (start: number, end: number) => void) {
    this.#ask = ask;
  }

  /** Accepts a chunk of the file from the browser. Returns false if none was requested. */
  receive(chunk: Buffer): boolean {
    const resolve = this.#waiting.shift();
    resolve?.(chunk);
    return resolve !== undefined;
  }

  close(): void {
    this.#isClosed = true;
    while (this.receive(Buffer.alloc(0)));
  }

  async *read(bytes: number): AsyncGenerator<Buffer> {
    const asked: Promise<Buffer>[] = [];
    for (let done = 0, next = 0; done < bytes; done += CHUNK_BYTES) {
      for (; next < bytes && asked.length < READ_AHEAD && !this.#isClosed; next += CHUNK_BYTES) {
        asked.push(new Promise((resolve) => this.#waiting.push(resolve)));
        this.#ask(next, Math.min(bytes, next + CHUNK_BYTES));
      }
      const chunk = await asked.shift();
      if (chunk?.length !== Math.min(CHUNK_BYTES, bytes - done))
        throw new QuorateError("FileNotReadable", "the browser cannot read it; if it has changed, choose it again");
      yield chunk;
    }
  }
}
