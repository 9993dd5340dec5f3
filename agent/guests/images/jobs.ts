import type { Clock } from "../../../lib/clock.ts";
import type { QuorateError } from "../../../lib/errors.ts";
import { TaskRunner } from "../../../lib/kube/index.ts";
import type { Logger } from "../../../lib/log.ts";
import type { Import, Progress } from "./imports.ts";

const AT_A_TIME = 3;

/** The retry backoff of an image import. It is shortest after a failed download, which can resume where it broke. */
function backoff(error: QuorateError) {
  const baseMs = error.reason === "DownloadFailed" ? 5_000 : error.class === "user" ? 300_000 : 30_000;
  return { baseMs, maxMs: 64 * baseMs };
}

/** The state of an image's latest import. */
export interface Job {
  /** The progress of the image's import. Undefined unless the import is running. */
  readonly progress: Progress | undefined;
  readonly failure: QuorateError | undefined;
}

/** Runs image downloads, uploads and conversions in the background, at most one for each image. */
export class Jobs {
  readonly tasks: TaskRunner;
  readonly #progress = new Map<string, Progress>();

  constructor(clock: Clock, log: Logger) {
    this.tasks = new TaskRunner({
      name: "images",
      clock,
      backoff,
      onEnd: (key, { error, abort }) => {
        this.#progress.delete(key);
        if (error && !abort.signal.aborted) log.warn({ image: key, reason: error.reason }, error.message);
      },
    });
  }

  get(key: string): Job {
    return { progress: this.#progress.get(key), failure: this.tasks.get(key)?.error };
  }

  /** Starts an image's import, unless it is running or backing off, or `AT_A_TIME` imports are running. */
  want(key: string, source: string, first: Progress, work: (job: Import) => Promise<void>): Job {
    const { tasks } = this;
    // Reset the image's retry backoff if its last import succeeded, or was from another URL or file.
    const last = tasks.get(key);
    if (last?.isRunning === false && (last.error === undefined || last.fingerprint !== source)) void tasks.cancel(key);
    if (tasks.isDue(key, source) && tasks.running < AT_A_TIME) this.start(key, source, first, work);
    return this.get(key);
  }

  /** Starts an image's import at once. No other import of the same image (`key`) may be running. */
  start(key: string, source: string, first: Progress, work: (job: Import) => Promise<void>) {
    const onProgress = (progress: Progress) => this.tasks.isRunning(key) && this.#progress.set(key, progress);
    this.#progress.set(key, first);
    return this.tasks.start(key, source, (signal) => work({ key, signal, onProgress }));
  }
}
