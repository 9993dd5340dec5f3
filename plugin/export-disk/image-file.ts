import { type FileHandle, lstat, open, rename, rm } from "node:fs/promises";
import type { Readable } from "node:stream";
import { type Extent, readExtents, readMessage } from "../../controllers/relay/index.ts";
import { QuorateError } from "../../lib/errors.ts";
import { asQcow2 } from "./qcow2.ts";

export type ImageFormat = "raw" | "qcow2";

export interface Received {
  readonly diskBytes: number;
  /** How much of the disk is done, including its zeros. */
  readonly doneBytes: number;
  readonly dataBytes: number;
}

/** The file of a download. It gets its name only when it is complete, and disposal removes an incomplete one. */
export class ImageFile implements AsyncDisposable {
  readonly #path: string;
  readonly #file: FileHandle;

  private constructor(path: string, file: FileHandle) {
    this.#path = path;
    this.#file = file;
  }

  /** @throws QuorateError NameTaken, FileNotWritten */
  static async create(path: string): Promise<ImageFile> {
    for (const each of [path, `${path}.partial`])
      if (await lstat(each).catch(() => undefined))
        throw new QuorateError("NameTaken", `${each} exists; remove it, or give another --file`);
    return new ImageFile(path, await open(`${path}.partial`, "wx", 0o600).catch(notWritten(path)));
  }

  /** Writes the disk that an agent sends. */
  async receive(tunnel: Readable, format: ImageFormat, onProgress: (received: Received) => void): Promise<Received> {
    const fail = notWritten(this.#path);
    const diskBytes = await readMessage(tunnel);
    const received = { diskBytes, doneBytes: 0, dataBytes: 0 };
    async function* extents(): AsyncGenerator<Extent> {
      for await (const extent of readExtents(tunnel, diskBytes)) {
        yield extent;
        received.doneBytes = extent.offset + extent.data.length;
        received.dataBytes += extent.data.length;
        onProgress(received);
      }
    }
    if (format === "raw") await this.#file.truncate(diskBytes).catch(fail);
    for await (const { offset, data } of format === "raw" ? extents() : asQcow2(extents(), diskBytes))
      for (let at = 0; at < data.length;)
        at += (await this.#file.write(data, at, data.length - at, offset + at).catch(fail)).bytesWritten;
    await readMessage(tunnel);
    await this.#file.sync().catch(fail);
    await this.#file.close().catch(fail);
    await rename(`${this.#path}.partial`, this.#path).catch(fail);
    return received;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#file.close();
    await rm(`${this.#path}.partial`, { force: true });
  }
}

function notWritten(path: string): (cause: Error) => never {
  return (cause) => {
    throw new QuorateError("FileNotWritten", `${path}: ${cause.message}; give another --file`, { cause });
  };
}
