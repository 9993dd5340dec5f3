import { isIP } from "node:net";
import type { Clock } from "../../lib/clock.ts";
import type { Echo, Host } from "../host/index.ts";

const PING_EVERY_MS = 15_000;
/** A minute of pings. The quickest counts: a few slow ones say nothing of the network. */
const SAMPLES = 4;

interface Path {
  echo: Echo | undefined;
  pingedAt: number;
  /** Milliseconds, the newest last. Undefined: not answered. */
  samples: (number | undefined)[];
}

/**
 * The present round trips to the other hosts. Knet's own mean cannot tell: the keeper needs it to count all answers,
 * and a mean in whole microseconds over so many rounds each slower answer away.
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
   * Pings if that is due, and never waits.
   * @returns undefined while too few pings are answered, as behind a firewall that drops them
   */
  microseconds(local: string, remote: string): number | undefined {
    if (isIP(local) === 0 || isIP(local) !== isIP(remote)) return undefined;
    const key = `${local} ${remote}`;
    const path = this.#paths.get(key) ?? { echo: undefined, pingedAt: Number.NEGATIVE_INFINITY, samples: [] };
    this.#paths.set(key, path);
    if (this.#clock.elapsedMs() - path.pingedAt >= PING_EVERY_MS) {
      path.pingedAt = this.#clock.elapsedMs();
      try {
        path.echo ??= this.#host.openEcho?.({ local, remote });
      } catch {
        // The address or the route is gone, which LinksHealthy reports.
      }
      path.samples = [...path.samples, path.echo?.ping()].slice(-SAMPLES);
    }
    const answered = path.samples.filter((sample) => sample !== undefined);
    return answered.length < SAMPLES - 1 ? undefined : Math.round(Math.min(...answered) * 1000);
  }

  /** Forgets the paths that nobody has asked about for so long. */
  forget(unusedMs = SAMPLES * PING_EVERY_MS): void {
    for (const [key, { echo, pingedAt }] of this.#paths) {
      if (this.#clock.elapsedMs() - pingedAt < unusedMs) continue;
      echo?.close();
      this.#paths.delete(key);
    }
  }
}
