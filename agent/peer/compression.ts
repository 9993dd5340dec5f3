/**
 * Compresses a stream block by block, in Node's thread pool. Each block stands alone, so the sender may decide again
 * for each.
 *
 * The sender offers it in its request. A receiver that can decompress then reports whether it waits for data. An older
 * one says nothing, and gets the stream as it is.
 */
import { promisify } from "node:util";
import { constants, zstdCompress, zstdDecompress } from "node:zlib";
import type { Clock } from "../../lib/clock.ts";
import { QuorateError } from "../../lib/errors.ts";

export type Compression = "Auto" | "None" | "Zstd";

/** No block is larger, compressed or not. */
export const BLOCK_BYTES = 1024 * 1024;
/** A compressed block begins with its plain length. */
const LENGTH_BYTES = 4;
/** About the speed of the compressor. A faster link gains nothing. */
const FAST_BYTES_PER_MS = 300_000;
/** A millisecond of waiting for the link allows so many of compressing. */
const CREDIT_PER_MS = 4;
const MOST_CREDIT_MS = 1_000;
/** A block that keeps more of its size was not worth the work. */
const WORTH_IT = 0.9;
const MOST_SKIPPED = 64;
const REPORT_EVERY_MS = 250;

type Stopwatch = Pick<Clock, "elapsedMs">;
/** For what is timed block by block. The host's clock takes a system call, and ticks in 10 ms. */
export const stopwatch: Stopwatch = { elapsedMs: () => performance.now() };

/** The sender's side. `Auto` compresses only while both sides wait for the link, and the data shrink. */
export class Compressor {
  /** The last report of the receiver. To the sender alone, a slow disk there would look like a slow link. */
  receiverWaits: boolean | undefined;
  readonly #mode: Compression;
  readonly #clock: Stopwatch;
  #creditMs = 0;
  #misses = 0;
  #skip = 0;

  constructor(mode: Compression, clock: Stopwatch) {
    this.#mode = mode;
    this.#clock = clock;
  }

  /** Gives the block to `send`, compressed where that pays. The time that `send` takes is the measure of the link. */
  async pass(block: Buffer, send: (bytes: Buffer, isCompressed: boolean) => Promise<void>): Promise<void> {
    const small = this.#isWanted() ? await this.#compress(block) : undefined;
    const startedMs = this.#clock.elapsedMs();
    await send(small ?? block, small !== undefined);
    const fastMs = small === undefined ? block.length / FAST_BYTES_PER_MS : 0;
    const creditMs = this.#creditMs + CREDIT_PER_MS * (this.#clock.elapsedMs() - startedMs - fastMs);
    this.#creditMs = Math.max(-MOST_CREDIT_MS, Math.min(MOST_CREDIT_MS, creditMs));
  }

  #isWanted(): boolean {
    if (this.#mode === "None" || this.receiverWaits === undefined) return false;
    return this.#mode === "Zstd" || (this.receiverWaits && this.#creditMs > 0 && this.#skip-- <= 0);
  }

  async #compress(block: Buffer): Promise<Buffer | undefined> {
    const startedMs = this.#clock.elapsedMs();
    const small = await compress(block);
    this.#creditMs -= this.#clock.elapsedMs() - startedMs;
    this.#misses = small.length < WORTH_IT * block.length ? 0 : this.#misses + 1;
    this.#skip = Math.min(MOST_SKIPPED, 2 ** this.#misses - 1);
    return small.length < block.length ? small : undefined;
  }
}

/**
 * The receiver's side. Reports at once, and then whenever the answer changes.
 * @returns a function through which all reads must go
 */
export function reportWaiting(clock: Stopwatch, report: (waits: boolean) => void): <T>(read: Promise<T>) => Promise<T> {
  let [sinceMs, waitedMs, reported] = [clock.elapsedMs(), 0, false];
  report(reported);
  return async (read) => {
    const startedMs = clock.elapsedMs();
    const result = await read;
    const nowMs = clock.elapsedMs();
    waitedMs += nowMs - startedMs;
    if (nowMs - sinceMs < REPORT_EVERY_MS) return result;
    const waits = waitedMs > (nowMs - sinceMs) / 2;
    if (waits !== reported) report(waits);
    [sinceMs, waitedMs, reported] = [nowMs, 0, waits];
    return result;
  };
}

/** One block, at the fastest level. */
export async function compress(block: Buffer): Promise<Buffer> {
  const length = Buffer.alloc(LENGTH_BYTES);
  length.writeUInt32BE(block.length);
  const options = { ...inOneStep(block.length), params: { [constants.ZSTD_c_compressionLevel]: 1 } };
  return Buffer.concat([length, await promisify(zstdCompress)(block, options)]);
}

/** Never makes more than a block, whatever a peer sends. @throws QuorateError StreamBroken */
export async function decompress(small: Buffer): Promise<Buffer> {
  try {
    const length = small.readUInt32BE();
    if (length > BLOCK_BYTES) throw new Error(`it announces ${length} bytes`);
    const params = { [constants.ZSTD_d_windowLogMax]: Math.log2(BLOCK_BYTES) };
    const options = { ...inOneStep(length), maxOutputLength: length, params };
    const block = await promisify(zstdDecompress)(small.subarray(LENGTH_BYTES), options);
    if (block.length !== length) throw new Error(`it has ${block.length} of ${length} bytes`);
    return block;
  } catch (error) {
    throw new QuorateError("StreamBroken", `a compressed block is damaged (${error}); the next run sends again`);
  }
}

/** Otherwise the work returns to the event loop after every 16 KiB. */
function inOneStep(bytes: number): { chunkSize: number } {
  return { chunkSize: bytes + 1024 };
}
