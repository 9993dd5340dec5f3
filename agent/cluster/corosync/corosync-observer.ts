import type { Clock } from "../../../lib/clock.ts";
import type { NodeContext } from "../../context.ts";
import type { Host } from "../../host/index.ts";
import { CorosyncSource } from "./corosync-source.ts";
import { membershipReport } from "./membership-report.ts";
import type { Quorum } from "./quorum.ts";
import { QuorumWatch } from "./quorum-watch.ts";
import { RoundTrips } from "./round-trips.ts";
import { type CorosyncStatus, readVersion, statusOf } from "./status.ts";

const STATUS_MS = 5_000;
const TIMEOUT_MS = 3_000;
const QUORUM_FRESH_MS = 3_000;

/** The state of this host's corosync. The quorum is read twice a second, the full status only seldom. */
export class CorosyncObserver {
  readonly #host: Host;
  readonly #clock: Clock;
  readonly #source: CorosyncSource;
  readonly #watch: QuorumWatch;
  readonly #roundTrips: RoundTrips;
  #version: string | undefined;
  #status: CorosyncStatus | undefined;
  #statusAt = Number.NEGATIVE_INFINITY;

  constructor({ host, clock, log }: NodeContext, { onChange }: { readonly onChange: () => void }) {
    this.#host = host;
    this.#clock = clock;
    this.#source = new CorosyncSource(host, clock);
    this.#roundTrips = new RoundTrips(host, clock);
    this.#watch = new QuorumWatch({ ask: (options) => this.#source.quorum(options), clock, log, onChange });
  }

  start(): void {
    this.#watch.start();
  }

  async stop(): Promise<void> {
    await this.#watch.stop();
    this.#source.close();
    this.#roundTrips.forget(0);
  }

  /** Corosync's last reported quorum state, regardless of its age. */
  get quorum(): Quorum | undefined {
    return this.#watch.last?.quorum;
  }

  /** Time since the query that produced `quorum`. Undefined before the first answer. */
  get quorumAgeMs(): number | undefined {
    const report = this.#watch.last;
    return report === undefined ? undefined : this.#clock.elapsedMs() - report.askedAtMs;
  }

  /** Whether corosync recently reported quorum. False if the keeper finds that too few members answer pings. */
  quorate(): boolean {
    const report = this.#watch.last;
    return (
      report?.quorum.state === "Running" &&
      report.quorum.quorate &&
      report.quorum.contact?.inTouch !== false &&
      this.#clock.elapsedMs() - report.askedAtMs < QUORUM_FRESH_MS
    );
  }

  /** Corosync's membership as JSON for the node's Lease. @param ownId this node's id, in case corosync is down */
  membership(ownId: number): string {
    const { quorum, quorumAgeMs: ageMilliseconds } = this;
    return JSON.stringify(
      membershipReport(quorum, {
        nodeId: ownId,
        nodeNames: this.#status?.running?.nodeNames,
        ...(ageMilliseconds === undefined ? {} : { ageMilliseconds }),
      }),
    );
  }

  /** Corosync's full status as of the last `refresh`. */
  get status(): CorosyncStatus | undefined {
    return this.#status;
  }

  /** Rereads corosync's full status if its state or ring id has changed, or after `STATUS_MS`. */
  async refresh(): Promise<void> {
    const { quorum } = this;
    const now = this.#clock.elapsedMs();
    const changed =
      quorum?.state === "Running"
        ? quorum.ringId !== ringOf(this.#status)
        : quorum?.state !== this.#status?.quorum.state;
    if (quorum === undefined || (!changed && now - this.#statusAt < STATUS_MS)) return;
    this.#status = await this.#read(quorum, changed);
    this.#statusAt = now;
  }

  /** Reads corosync's status. @param changed also reread the installed version, as corosync may have been upgraded */
  async #read(quorum: Quorum, changed: boolean): Promise<CorosyncStatus> {
    const options = { timeoutMs: TIMEOUT_MS };
    if (quorum.state === "NotInstalled") return { quorum };
    if (changed || this.#version === undefined) this.#version = await readVersion(this.#host, options);
    const maps = quorum.state === "Running" ? await this.#source.maps(options) : undefined;
    this.#roundTrips.forget();
    return statusOf(quorum, this.#version, maps, (local, remote) => this.#roundTrips.microseconds(local, remote));
  }
}

function ringOf(status: CorosyncStatus | undefined): string | undefined {
  return status?.quorum.state === "Running" ? status.quorum.ringId : undefined;
}
