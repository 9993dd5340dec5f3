import type { Clock } from "../../../lib/clock.ts";
import type { AgentJobStatus } from "./job-status.ts";
import type { Progress } from "./progress.ts";

/** Replication runs shorter than this, which is most of them, report no progress in the job's status. */
const SHOWN_AFTER_MS = 10_000;
const SHOWN_EVERY_MS = 30_000;

/** Writes a long replication run's progress to its job's status. It writes rarely, as every agent watches jobs. */
export class ProgressReporter {
  /** Whether a status write has shown the replication run as in progress, so that its end must be written too. */
  wasShown = false;
  readonly #over = new AbortController();
  readonly #done: Promise<void>;
  #progress: AgentJobStatus["progress"];

  /**
   * @param isShown whether the ReplicationJob's status already reports it as running
   * @param write writes the job's `status.progress`; its errors are ignored
   */
  constructor(clock: Clock, isShown: boolean, write: (progress: AgentJobStatus["progress"]) => Promise<void>) {
    this.#done = this.#show(clock, isShown, write);
  }

  sent({ bytes, totalBytes, bytesPerSecond }: Progress): void {
    const total = totalBytes === undefined ? {} : { total: totalBytes };
    const left = (totalBytes ?? 0) - bytes;
    const eta = left > 0 && bytesPerSecond > 0 ? { etaSeconds: Math.ceil(left / bytesPerSecond) } : {};
    this.#progress = { bytes, ...total, ...eta, bytesPerSecond: Math.round(bytesPerSecond) };
  }

  /** Stops the progress updates, and waits for a pending one, which could otherwise overwrite the final status. */
  async end(): Promise<void> {
    this.#over.abort();
    await this.#done;
  }

  async #show(
    clock: Clock,
    isShown: boolean,
    write: (progress: AgentJobStatus["progress"]) => Promise<void>,
  ): Promise<void> {
    const { signal } = this.#over;
    let shown = isShown ? this.#progress : "nothing";
    for (let pauseMs = SHOWN_AFTER_MS; !signal.aborted; pauseMs = SHOWN_EVERY_MS) {
      await clock.sleep(pauseMs, signal).catch(() => undefined);
      if (signal.aborted || shown === this.#progress) continue;
      shown = this.#progress;
      this.wasShown = true;
      await write(shown).catch(() => undefined);
    }
  }
}
