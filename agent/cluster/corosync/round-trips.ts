import { isIP } from "node:net";
import type { Clock } from "../../../lib/clock.ts";
import type { Echo, Host } from "../../host/index.ts";

const PING_EVERY_MS = 15_000;
/** Round-trip times kept per address pair: a minute's worth. Their minimum is reported, to ignore outliers. */
const SAMPLES = 4;

interface Path {
  echo: Echo | undefined;
  pingedAt: number;
  /** Round-trip times in milliseconds, newest last. Undefined marks an unanswered ping. */
  samples: (number | undefined)[];
}

/**
 * Measures current round-trip times to the other hosts with ICMP. Corosync's own latency barely reacts to a slowdown:
 * it averages all pings ever sent. Quorate raises `knet_ping_precision` that far so that the keeper can count pings.
 */
export class RoundTrips {
  readonly #host: Pick<Host, "openEcho">;
  readonly #clock: Clock;
  readonly #paths = new Map<string, Path>();

  constructor(host: Pick<Host, "openEcho">, clock: Clock) {
    this.#host = host;
    this.#clock = clock;
  }

  /**
   * The round-trip time to `remote`. Sends a ping if one is due, but never waits.
   * @returns undefined while too few pings are answered, as behind a firewall that drops them
   */
  microseconds(local: string, remote: string): number | undefined {
    if (isIP(local) === 0 || isIP(local) !== isIP(remote)) return undefined;
    const key = `${local} ${remote}`;
    const path = this.#paths.getOrInsert(key, { echo: undefined, pingedAt: Number.NEGATIVE_INFINITY, samples: [] });
    if (this.#clock.elapsedMs() - path.pingedAt >= PING_EVERY_MS) {
      path.pingedAt = this.#clock.elapsedMs();
      try {
        path.echo ??= this.#host.openEcho?.({ local, remote });
      } catch {
        // Opening the ICMP socket fails if the local address or the route is missing. LinksHealthy reports that fault.
      }
      path.samples = [...path.samples, path.echo?.ping()].slice(-SAMPLES);
    }
    const answered = path.samples.filter((sample) => sample !== undefined);
    return answered.length < SAMPLES - 1 ? undefined : Math.round(Math.min(...answered) * 1000);
  }

  /** Closes the sockets and drops the samples of address pairs that have not been pinged for `unusedMs`. */
  forget(unusedMs = SAMPLES * PING_EVERY_MS): void {
    for (const [key, { echo, pingedAt }] of this.#paths) {
      if (this.#clock.elapsedMs() - pingedAt < unusedMs) continue;
      echo?.close();
      this.#paths.delete(key);
    }
  }
}
