import { type Clock, systemClock } from "./clock.ts";

/** The resolution of the timestamps in a remote machine's replies, such as the HTTP Date header. */
const RESOLUTION_MS = 1_000;
/** Offsets from the remote clock up to this size are ignored, so a host that NTP synchronizes uses its own time. */
const TOLERATED_MS = 2_000;
const TRUSTED_MS = 600_000;

/**
 * A clock with the wall time of another machine, taken from its replies. Between replies it counts on by `elapsedMs`,
 * so a step of the local clock does not move it. Before the first reply it has the local time.
 */
export class RemoteClock implements Clock {
  readonly local: Clock;
  /** The estimated wall time of the remote machine at the moment when the local monotonic clock was 0. */
  #originMs: number | undefined;
  #aheadMs = 0;
  readonly #trustedMs: number;
  #trustedUntil = -Infinity;

  /**
   * @param trustedMs after a server's reply has agreed with the local clock, replies that disagree are ignored for this
   * long. Otherwise one wrong server behind a load balancer would move the time back and forth.
   */
  constructor(local: Clock, trustedMs: number = TRUSTED_MS) {
    this.local = local;
    this.#trustedMs = trustedMs;
  }

  /**
   * Updates the estimate of the remote clock from a reply, which was stamped at some moment between the request and
   * now. The estimate moves only as far as needed to fit that interval, so a slow reply adds no error.
   * @param time the reply's timestamp; ignored if invalid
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
 * A clock that follows the API server's Date headers, once it is passed to a `KubeClient`. Agents, controllers and the
 * plugin all use it, so their timestamps are comparable even if their hosts' clocks differ.
 */
export const clusterClock: Clock = new RemoteClock(systemClock);

/**
 * The host's own clock, not adjusted to the API server's. For times that host software reports or checks, as in TLS.
 */
export function hostClock(clock: Clock): Clock {
  return clock instanceof RemoteClock ? clock.local : clock;
}

/**
 * "Now" for expiring data: the earlier of the host's and API server's time, so one fast clock deletes nothing early.
 */
export function expiryTimeMs(clock: Clock): number {
  return Math.min(clock.wallMs(), hostClock(clock).wallMs());
}
