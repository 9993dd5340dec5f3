import type { Clock } from "../../lib/clock.ts";
import type { Owned } from "./job-status.ts";
import type { Progress } from "./progress.ts";

/** Most runs are over before this. They are not shown while they run. */
const SHOWN_AFTER_MS = 10_000;
const SHOWN_EVERY_MS = 30_000;

/**
 * Shows a run in the status of its job, if it takes long: that it runs, and how far it is. It writes seldom, because
 * each write goes to everybody who watches jobs, and that is every agent.
 */
export class RunDisplay {
  /** The status says that the run is under way. */
  wasShown = false;
  readonly #over = new AbortController();
  readonly #done: Promise<void>;
  #progress: Owned["progress"];

  /**
   * @param isShown the status already says that the job runs
   * @param write what it throws ends nothing: the next write says more
   */
  constructor(clock: Clock, isShown: boolean, write: (progress: Owned["progress"]) => Promise<void>) {
    this.#done = this.#show(clock, isShown, write);
  }

  sent({ bytes, totalBytes, bytesPerSecond }: Progress): void {
    const total = totalBytes === undefined ? {} : { total: totalBytes };
    const left = (totalBytes ?? 0) - bytes;
    const eta = left > 0 && bytesPerSecond > 0 ? { etaSeconds: Math.ceil(left / bytesPerSecond) } : {};
    this.#progress = { bytes, ...total, ...eta, bytesPerSecond: Math.round(bytesPerSecond) };
  }

  /** After this resolves, nothing more is written. A late write would replace the outcome. */
  async end(): Promise<void> {
    this.#over.abort();
    await this.#done;
  }

  async #show(clock: Clock, isShown: boolean, write: (progress: Owned["progress"]) => Promise<void>): Promise<void> {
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
