import type { Clock } from "../lib/clock.ts";
import type { Lease } from "./core-types.ts";
import { leaseEpoch, leaseHolder } from "./leases.ts";

/**
 * A Lease that another process holds, and for how long it has not changed, on our own clock. The time counts only while
 * we look without a gap. The same Lease before and after a gap proves nothing: another process may have led in between,
 * and the store may have gone back.
 */
export class Rival {
  readonly #clock: Clock;
  readonly #self: string;
  readonly #leaseMs: number;
  readonly #gapMs: number;
  #observedMs = Number.NEGATIVE_INFINITY;
  #lease: Lease | undefined;
  #holder = "";
  #holderLeaseMs = 0;
  #sinceMs = 0;
  /** A leader whose Lease was lost when the store went back may lead until then. */
  #othersUntilMs = Number.NEGATIVE_INFINITY;

  /** @param gapMs  a longer gap between two looks begins the observation anew */
  constructor(clock: Clock, self: string, leaseMs: number, gapMs: number) {
    this.#clock = clock;
    this.#self = self;
    this.#leaseMs = leaseMs;
    this.#gapMs = gapMs;
  }

  get lease(): Lease | undefined {
    return this.#lease;
  }

  /** The last known holder of the Lease; "" if nobody held it. */
  get holder(): string {
    return this.#holder;
  }

  /** A direct read may be newer than what the watch brings afterwards. */
  observe(lease: Lease | undefined): void {
    if (lease === undefined && this.#lease === undefined) return;
    if (lease !== undefined && this.#lease !== undefined && revision(lease) <= revision(this.#lease)) return;
    this.#know(lease);
    this.#observedMs = this.#clock.elapsedMs();
  }

  /**
   * A Lease that was read from the store just now. It counts even if a later revision was seen before: then the store
   * went back in time.
   */
  read(lease: Lease | undefined): void {
    const known = this.#lease;
    const now = this.#clock.elapsedMs();
    const missed = now - this.#observedMs > this.#gapMs;
    this.#observedMs = now;
    if (lease === undefined ? known === undefined : this.#isAsSeen(lease)) {
      if (missed) this.#sinceMs = now;
      return;
    }
    this.#know(lease);
    if (known !== undefined && lease !== undefined && revision(lease) <= revision(known))
      this.#othersUntilMs = this.#sinceMs + this.#longestMs();
  }

  /** How long ago it was last looked at. */
  observedAgeMs(): number {
    return this.#clock.elapsedMs() - this.#observedMs;
  }

  /** How long to wait before the Lease may be taken: our own duration, or the one in the Lease, whichever is longer. */
  leftMs(): number {
    const isOurs = this.#holder === "" || this.#holder === this.#self;
    const untilMs = isOurs ? this.#othersUntilMs : Math.max(this.#othersUntilMs, this.#sinceMs + this.#longestMs());
    return Math.max(0, untilMs - this.#clock.elapsedMs());
  }

  /** A resourceVersion alone is not enough: after the store went back, it is given out a second time. */
  #isAsSeen(lease: Lease): boolean {
    const seen = this.#lease;
    return (
      seen !== undefined &&
      revision(lease) === revision(seen) &&
      leaseHolder(lease) === leaseHolder(seen) &&
      leaseEpoch(lease) === leaseEpoch(seen) &&
      lease.spec?.renewTime === seen.spec?.renewTime
    );
  }

  #know(lease: Lease | undefined): void {
    this.#lease = lease;
    this.#sinceMs = this.#clock.elapsedMs();
    // The Lease was deleted while it was held. Its holder may go on leading until it tries to renew.
    if (lease === undefined) return;
    this.#holder = leaseHolder(lease);
    this.#holderLeaseMs = (lease.spec?.leaseDurationSeconds ?? 0) * 1000;
  }

  #longestMs(): number {
    return Math.max(this.#leaseMs, this.#holderLeaseMs);
  }
}

function revision(lease: Lease): bigint {
  return BigInt(lease.metadata.resourceVersion ?? "0");
}
