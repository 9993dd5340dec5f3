/**
 * Compresses a volume's stream in Node's thread pool. Blocks are independent, so any of them can be sent uncompressed.
 *
 * The sender offers compression in its request. A receiver that supports it then reports whether it is waiting for
 * data. An older receiver sends no reports, and gets the stream uncompressed.
 */
import { promisify } from "node:util";
import { constants, zstdCompress, zstdDecompress } from "node:zlib";
import type { Clock } from "../../lib/clock.ts";
import { QuorateError } from "../../lib/errors.ts";

export type Compression = "Auto" | "None" | "Zstd";

/** The maximum size of one block of a volume's stream, compressed or not. */
export const BLOCK_BYTES = 1024 * 1024;
/** A compressed block begins with its uncompressed length. */
const LENGTH_BYTES = 4;
/** The approximate throughput of zstd compression. On a faster network link, compressing gains nothing. */
const FAST_BYTES_PER_MS = 300_000;
/** The time budget of `Auto` compression: milliseconds of compressing per millisecond spent waiting for the network. */
const CREDIT_PER_MS = 4;
const MOST_CREDIT_MS = 1_000;
/** Compression is skipped for a while if a block does not shrink below this fraction of its size. */
const WORTH_IT = 0.9;
const MOST_SKIPPED = 64;
const REPORT_EVERY_MS = 250;

type Stopwatch = Pick<Clock, "elapsedMs">;
/**
 * The clock for measuring how long one block of a stream takes to compress or send. The agent's usual `Clock` is
 * unsuitable: each reading needs a system call, and has a resolution of only 10 ms.
 */
export const stopwatch: Stopwatch = { elapsedMs: () => performance.now() };

/** Compresses an outgoing volume stream. In mode `Auto`, only while the network is the bottleneck and data shrink. */
export class Compressor {
  /** Whether the receiver last reported waiting for data, which means that its own disk is not the bottleneck. */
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

  /** Passes the block to `send`, compressed if worthwhile. The duration of `send` measures the link's speed. */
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
 * Measures whether a stream's receiver mostly waits for data, in which case compression may help. Calls `report`
 * initially and on every change.
 * @returns a wrapper that times a read; all reads must use it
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

/** Compresses one block at zstd level 1. */
export async function compress(block: Buffer): Promise<Buffer> {
  const length = Buffer.alloc(LENGTH_BYTES);
  length.writeUInt32BE(block.length);
  const options = { ...inOneStep(block.length), params: { [constants.ZSTD_c_compressionLevel]: 1 } };
  return Buffer.concat([length, await promisify(zstdCompress)(block, options)]);
}

/** Decompresses one block, to at most `BLOCK_BYTES` whatever the input. @throws QuorateError StreamBroken */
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

/** Options that make zlib process `bytes` in one step, instead of returning to the event loop every 16 KiB. */
function inOneStep(bytes: number): { chunkSize: number } {
  return { chunkSize: bytes + 1024 };
}
