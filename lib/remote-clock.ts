import { type Clock, systemClock } from "./clock.ts";

/** Remote times have whole seconds. */
const RESOLUTION_MS = 1_000;
/** A smaller error is not corrected, so a synchronized host keeps its own time. */
const TOLERATED_MS = 2_000;
const TRUSTED_MS = 600_000;

/**
 * A clock with the wall time of another machine, taken from its replies. Between replies it counts on by `elapsedMs`,
 * so a step of the local clock does not move it. Before the first reply it has the local time.
 */
export class RemoteClock implements Clock {
  readonly local: Clock;
  /** The remote time at which `elapsedMs` was 0. */
  #originMs: number | undefined;
  #aheadMs = 0;
  readonly #trustedMs: number;
  #trustedUntil = -Infinity;

  /**
   * @param trustedMs how long the local clock, once a reply has confirmed it, outvotes replies that differ. Otherwise
   * one wrong server behind a load balancer would move the time back and forth.
   */
  constructor(local: Clock, trustedMs: number = TRUSTED_MS) {
    this.local = local;
    this.#trustedMs = trustedMs;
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
    const originMs = Math.min(Math.max(estimate, remoteMs - now), remoteMs + RESOLUTION_MS - askedAt);
    const isLocal = (origin: number) => Math.abs(origin + now - this.local.wallMs()) <= TOLERATED_MS;
    if (now < this.#trustedUntil && isLocal(estimate) && !isLocal(originMs)) return;
    if (isLocal(originMs) && now - askedAt <= TOLERATED_MS) this.#trustedUntil = now + this.#trustedMs;
    this.#originMs = originMs;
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

/** The uncorrected clock, for times that the host's own software reports or checks, as TLS does. */
export function hostClock(clock: Clock): Clock {
  return clock instanceof RemoteClock ? clock.local : clock;
}

/** The time by which data expires: the earlier of both clocks, so that one that is ahead deletes nothing. */
export function expiryTimeMs(clock: Clock): number {
  return Math.min(clock.wallMs(), hostClock(clock).wallMs());
}
