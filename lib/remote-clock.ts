import { type Clock, systemClock } from "./clock.ts";

/** Remote times have whole seconds. */
const RESOLUTION_MS = 1_000;
/** A smaller error is not corrected, so a synchronized host keeps its own time. */
const TOLERATED_MS = 2_000;

/**
 * A clock with the wall time of another machine, taken from its replies. Between replies it counts on by `elapsedMs`,
 * so a step of the local clock does not move it. Before the first reply it has the local time.
 */
export class RemoteClock implements Clock {
  readonly local: Clock;
  /** The remote time at which `elapsedMs` was 0. */
  #originMs: number | undefined;
  #aheadMs = 0;

  constructor(local: Clock) {
    this.local = local;
  }

  /**
   * A reply only bounds the remote time, and the estimate moves no further than into those bounds. So a slow reply
   * adds no error.
   * @param time in a reply that has just arrived. An invalid one is ignored.
   * @param askedAt `elapsedMs` before the request was sent
   */
  observe(time: string | undefined, askedAt: number): void {
    const remoteMs = Date.parse(time ?? "");
    if (Number.isNaN(remoteMs)) return;
    const now = this.elapsedMs();
    const estimate = this.#originMs ?? this.local.wallMs() - now;
    this.#originMs = Math.min(Math.max(estimate, remoteMs - now), remoteMs + RESOLUTION_MS - askedAt);
  }

  /** By how much the remote clock is ahead of the local one. */
  aheadMs(localMs: number = this.local.wallMs()): number {
    const measured = this.#originMs === undefined ? 0 : Math.round(this.#originMs + this.elapsedMs() - localMs);
    if (Math.abs(measured - this.#aheadMs) > TOLERATED_MS)
      this.#aheadMs = Math.abs(measured) > RESOLUTION_MS ? measured : 0;
    return this.#aheadMs;
  }

  wallMs(): number {
    const localMs = this.local.wallMs();
    return localMs + this.aheadMs(localMs);
  }

  elapsedMs(): number {
    return this.local.elapsedMs();
  }

  sleep(ms: number, signal?: AbortSignal): Promise<void> {
    return this.local.sleep(ms, signal);
  }
}

/**
 * The API server's time, once a `KubeClient` has this clock. Agents, controllers and the plugin all use it, so a time
 * that one of them records means the same to the others.
 */
export const clusterClock: Clock = new RemoteClock(systemClock);

/** The uncorrected clock, for comparisons with times that the host's own software reports. */
export function hostClock(clock: Clock): Clock {
  return clock instanceof RemoteClock ? clock.local : clock;
}
