import type { Clock } from "../../../lib/clock.ts";
import { type ClientCertificate, rfc3339 } from "../../../lib/kube/index.ts";
import type { Logger } from "../../../lib/log.ts";

const DAY_MS = 86_400_000;
const SOON_MS = 30 * DAY_MS;
const LOG_EVERY_MS = DAY_MS;

export interface SignIn {
  readonly reason: "Valid" | "NotYetValid" | "EndsSoon" | "Ended";
  readonly message: string;
}

/**
 * Checks the expiry of the API client certificate of an agent outside Kubernetes, which is not renewed automatically.
 * `EndsSoon` covers the last third of its lifetime, at most 30 days.
 */
export function certificateExpiry({ file, beginsAtMs, endsAtMs }: ClientCertificate, wallMs: number): SignIn {
  const ends = rfc3339(endsAtMs);
  const which = `the client certificate that this host's agent signs in with (${file})`;
  const todo = "put a new certificate and its key in its place; the agent reads it again by itself";
  if (wallMs < beginsAtMs)
    return {
      reason: "NotYetValid",
      message: `${which} begins only at ${rfc3339(beginsAtMs)}; correct the clocks, and if they are right, ${todo}`,
    };
  if (wallMs >= endsAtMs)
    return {
      reason: "Ended",
      message: `${which} ended at ${ends}: the API server refuses this agent, guests run on and nothing is begun here; ${todo}`,
    };
  if (endsAtMs - wallMs < Math.min(SOON_MS, (endsAtMs - beginsAtMs) / 3))
    return { reason: "EndsSoon", message: `${which} ends at ${ends}; ${todo}` };
  return { reason: "Valid", message: `${which} is good until ${ends}` };
}

/**
 * Logs at startup and daily if the API client certificate expires soon or has expired. After expiry, the log is the
 * agent's only way to report it.
 */
export class SignInWatch {
  readonly #clock: Clock;
  readonly #log: Logger;
  #lastLogged = "";
  #loggedAt = 0;

  constructor(clock: Clock, log: Logger) {
    this.#clock = clock;
    this.#log = log;
  }

  /** Logs, once a day, that the agent's API client certificate expires soon or has expired. Call it periodically. */
  check(certificate: ClientCertificate | undefined): void {
    if (certificate === undefined) return;
    const { reason, message } = certificateExpiry(certificate, this.#clock.wallMs());
    const now = this.#clock.elapsedMs();
    if (reason === this.#lastLogged && (reason === "Valid" || now - this.#loggedAt < LOG_EVERY_MS)) return;
    this.#lastLogged = reason;
    this.#loggedAt = now;
    if (reason === "Ended") this.#log.error({ reason }, message);
    else if (reason !== "Valid") this.#log.warn({ reason }, message);
  }
}
