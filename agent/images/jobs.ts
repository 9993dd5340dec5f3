import type { Clock } from "../../lib/clock.ts";
import { classify, type QuorateError } from "../../lib/errors.ts";
import type { Logger } from "../../lib/log.ts";
import type { Import, Progress } from "./imports.ts";

const AT_A_TIME = 3;
/** The first pause after a failure. It doubles six times. A download is resumed, but after any other failure each try costs a whole one. */
const RETRY_MS = { download: 5_000, host: 30_000, image: 300_000 };

/** The last import of a key. */
export interface Job {
  /** What it imports from. A failure of another source says nothing about this one. */
  readonly source: string;
  /** Never rejects. */
  done: Promise<void>;
  /** While it runs. */
  progress?: Progress | undefined;
  failure?: QuorateError;
}

interface Entry extends Job {
  readonly abort: AbortController;
  readonly failures: number;
  retryAtMs: number;
}

/** Imports that run in the background, one for each key, and are tried again when they fail. */
export class Jobs {
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #entries = new Map<string, Entry>();

  constructor(clock: Clock, log: Logger) {
    this.#clock = clock;
    this.#log = log;
  }

  get(key: string): Job | undefined {
    return this.#entries.get(key);
  }

  keys(): string[] {
    return [...this.#entries.keys()];
  }

  /** Begins the import, unless it runs, pauses after a failure, or must wait for others. @returns undefined while it waits for others */
  want(key: string, source: string, first: Progress, work: (job: Import) => Promise<void>): Job | undefined {
    const last = this.#entries.get(key);
    if (last?.progress !== undefined) return last;
    const same = last?.source === source ? last : undefined;
    if (same !== undefined && this.#clock.elapsedMs() < same.retryAtMs) return same;
    const running = [...this.#entries.values()].filter(({ progress }) => progress !== undefined);
    if (running.length >= AT_A_TIME) return same?.failure === undefined ? undefined : same;
    return this.begin(key, source, first, work);
  }

  /** Begins the import now. None of this key may run. */
  begin(key: string, source: string, first: Progress, work: (job: Import) => Promise<void>): Job {
    const last = this.#entries.get(key);
    const failures = last?.source === source && last.failure !== undefined ? last.failures + 1 : 0;
    const abort = new AbortController();
    const entry: Entry = { source, done: Promise.resolve(), progress: first, abort, failures, retryAtMs: 0 };
    const onProgress = (progress: Progress) => {
      entry.progress = progress;
    };
    entry.done = work({ key, signal: abort.signal, onProgress })
      .catch((error: unknown) => {
        const failure = classify(error);
        entry.failure = failure;
        const cause = failure.reason === "DownloadFailed" ? "download" : failure.class === "user" ? "image" : "host";
        const pauseMs = RETRY_MS[cause] * 2 ** Math.min(failures, 6);
        entry.retryAtMs = this.#clock.elapsedMs() + pauseMs;
        if (!abort.signal.aborted) this.#log.warn({ image: key, reason: failure.reason }, failure.message);
      })
      .finally(() => {
        entry.progress = undefined;
      });
    this.#entries.set(key, entry);
    return entry;
  }

  /** Ends the import and forgets it. */
  async end(key: string): Promise<void> {
    const entry = this.#entries.get(key);
    entry?.abort.abort();
    await entry?.done;
    if (this.#entries.get(key) === entry) this.#entries.delete(key);
  }
}
