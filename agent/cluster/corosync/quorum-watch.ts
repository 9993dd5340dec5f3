import { type Clock, systemClock } from "../../../lib/clock.ts";
import { classify } from "../../../lib/errors.ts";
import type { Logger } from "../../../lib/log.ts";
import type { Quorum } from "./quorum.ts";

export interface QuorumReport {
  quorum: Quorum;
  /** The clock's `elapsedMs` when corosync was queried. The answer's age counts from this time. */
  askedAtMs: number;
}

/** Returns corosync's quorum state and its age (0 unless cached). Must settle within about `timeoutMs`. */
export type AskQuorum = (options: {
  timeoutMs: number;
  signal: AbortSignal;
}) => Promise<{ quorum: Quorum; ageMs: number }>;

export interface QuorumWatchOptions {
  ask: AskQuorum;
  /** Called with corosync's first answer, and when its state, members or quorum change. Must not throw or block. */
  onChange: (report: QuorumReport, before: QuorumReport | undefined) => void;
  log: Logger;
  clock?: Clock;
  /** The pause between two queries of corosync's quorum. Default 500. */
  intervalMs?: number;
  /** Query timeout, after which corosync counts as Unresponsive. Default 2000. */
  timeoutMs?: number;
}

/** Polls the quorum state of the host's corosync, one query at a time. */
export class QuorumWatch {
  readonly #options: Required<QuorumWatchOptions>;
  #last: QuorumReport | undefined;
  #stop: AbortController | undefined;
  #running: Promise<void> = Promise.resolve();

  constructor(options: QuorumWatchOptions) {
    this.#options = { clock: systemClock, intervalMs: 500, timeoutMs: 2000, ...options };
  }

  start(): void {
    if (this.#stop !== undefined) return;
    this.#stop = new AbortController();
    this.#running = this.#poll(this.#stop.signal);
  }

  async stop(): Promise<void> {
    this.#stop?.abort();
    await this.#running;
    this.#stop = undefined;
  }

  /** The last quorum report. Check its age before acting on it, because it is kept while queries hang or fail. */
  get last(): QuorumReport | undefined {
    return this.#last;
  }

  async #poll(signal: AbortSignal): Promise<void> {
    const { ask, clock, timeoutMs, intervalMs, log, onChange } = this.#options;
    while (!signal.aborted) {
      try {
        const now = clock.elapsedMs();
        const { quorum, ageMs } = await ask({ timeoutMs, signal });
        const report = { quorum, askedAtMs: now - ageMs };
        const before = this.#last;
        this.#last = report;
        if (identity(report.quorum) !== (before && identity(before.quorum))) onChange(report, before);
      } catch (error) {
        if (signal.aborted) return;
        log.error({ reason: classify(error).reason }, classify(error).message);
      }
      await clock.sleep(intervalMs, signal).catch(() => {});
    }
  }
}

/** A comparison key for detecting changes of corosync's quorum state. */
function identity(quorum: Quorum): string {
  if (quorum.state !== "Running") return quorum.state;
  return JSON.stringify([
    quorum.nodeId,
    quorum.ringId,
    quorum.quorate,
    quorum.members,
    quorum.votes,
    quorum.flags,
    quorum.qdeviceVotes,
  ]);
}
