import type { Clock } from "../../../lib/clock.ts";

export interface Progress {
  readonly volume: string;
  readonly bytes: number;
  /** The estimated size of the transfer, if known. */
  readonly totalBytes?: number;
  readonly bytesPerSecond: number;
}

const EVERY_MS = 2_000;

/** Counts the bytes that one volume's stream has sent, and reports them at a low rate. */
export class ProgressMeter {
  readonly #volume: string;
  readonly #clock: Clock;
  readonly #totalBytes: number | undefined;
  readonly #onProgress: ((progress: Progress) => void) | undefined;
  #bytes = 0;
  #reportedBytes = 0;
  #reportedMs: number;

  constructor(
    volume: string,
    clock: Clock,
    totalBytes: number | undefined,
    onProgress: ((progress: Progress) => void) | undefined,
  ) {
    this.#volume = volume;
    this.#clock = clock;
    this.#totalBytes = totalBytes;
    this.#onProgress = onProgress;
    this.#reportedMs = clock.elapsedMs();
  }

  add(bytes: number): void {
    this.#bytes += bytes;
    if (this.#onProgress === undefined) return;
    const sinceMs = this.#clock.elapsedMs() - this.#reportedMs;
    if (sinceMs < EVERY_MS) return;
    const bytesPerSecond = Math.round(((this.#bytes - this.#reportedBytes) * 1000) / sinceMs);
    this.#reportedMs += sinceMs;
    this.#reportedBytes = this.#bytes;
    this.#onProgress({
      volume: this.#volume,
      bytes: this.#bytes,
      bytesPerSecond,
      ...(this.#totalBytes === undefined ? {} : { totalBytes: this.#totalBytes }),
    });
  }
}
