/** Decides when the node's Lease is renewed, and what each renewal reports. */

import {
  CLOSING_MS,
  CLOSING_RENEWAL_MS,
  formatRunningGuests,
  GUESTS_ANNOTATION,
  MEMBERSHIP_ANNOTATION,
  MODE_ANNOTATION,
  MOVES_ANNOTATION,
  reportLater,
  reportWithoutAge,
  silencesIn,
} from "../../../crds/index.ts";
import type { LrmOptions, Observed } from "./lrm-options.ts";
import type { Beat } from "./node-lease.ts";
import type { ShutdownEnd } from "./shutdown-end.ts";
import type { ReportedMode } from "./step/index.ts";

interface LrmAccess {
  readonly end: Pick<ShutdownEnd, "barred">;
  /** Runs `effort`, and logs its failure. */
  readonly attempt: (what: string, effort: () => Promise<boolean>) => Promise<boolean>;
  /** Called after a renewal that came later than the Lease's duration. */
  readonly onGap: () => void;
}

export class Heartbeat {
  mode: ReportedMode = "Idle";
  readonly #options: LrmOptions;
  readonly #lrm: LrmAccess;
  #lastBeat = Number.NEGATIVE_INFINITY;
  #lastReport = "";
  /** The report in the Lease renewal that is in flight, so that it is not sent twice. */
  #pendingReport: string | undefined;
  #membership = "";
  /** Times of the last changes of the membership report. Several are kept, because not each one is a node's loss. */
  #changedAt: readonly number[] = [];
  /** When each silent corosync peer stopped responding. */
  #silentSince: readonly number[] = [];

  constructor(options: LrmOptions, lrm: LrmAccess) {
    this.#options = options;
    this.#lrm = lrm;
  }

  /** Shortens the pause between two rounds when a lost node's fencing will need this host's report sooner. */
  pauseMs(usualMs: number): number {
    const ahead = this.#closings(this.#options.clock.elapsedMs()).filter((since) => since < 0);
    return this.#isClosing() ? CLOSING_RENEWAL_MS : Math.ceil(Math.min(usualMs, ...ahead.map((since) => -since)));
  }

  /**
   * Without quorum, a held Lease is renewed only if this boot holds it and the isolation policy is not `Reset`.
   * Otherwise renewals would prevent the proof that this host, or its earlier boot, is fenced.
   */
  #mayRenew({ quorate, isolation }: Observed): boolean {
    return quorate || (isolation !== "Reset" && this.#options.lease.isHeld);
  }

  /** Whether a lost node's fence delay has just elapsed, so that fencing may need only this host's next report. */
  #isClosing(): boolean {
    return this.#closings(this.#options.clock.elapsedMs()).some((since) => since >= 0 && since < CLOSING_MS);
  }

  /** Milliseconds since each pending fence or silence delay elapsed. Negative if it has not yet. */
  #closings(now: number): number[] {
    const { fenceMs, silenceMs } = this.#options.proofDelays();
    return [
      ...(fenceMs === undefined ? [] : this.#changedAt.map((at) => now - at - fenceMs)),
      ...(silenceMs === undefined ? [] : this.#silentSince.map((since) => now - since - silenceMs)),
    ];
  }

  async observe(): Promise<Observed> {
    const observedAt = this.#options.clock.elapsedMs();
    return { ...(await this.#options.observe()), observedAt };
  }

  beat(inputs: Observed): Beat {
    return {
      vacated: this.#lrm.end.barred,
      annotations: () => ({
        [MEMBERSHIP_ANNOTATION]: reportLater(inputs.membership, this.#options.clock.elapsedMs() - inputs.observedAt),
        [MODE_ANNOTATION]: this.mode,
        [GUESTS_ANNOTATION]: formatRunningGuests(inputs.processes),
        ...(inputs.moves !== undefined && { [MOVES_ANNOTATION]: inputs.moves }),
      }),
    };
  }

  /**
   * Renews the Lease if the interval has elapsed or the report has changed. The report is read right before sending.
   * @param known the inputs of a step without effects, reused for that check if no time has passed
   */
  async renewIfDue(signal: AbortSignal, known?: Observed): Promise<void> {
    const now = this.#options.clock.elapsedMs();
    const inputs = known?.observedAt === now ? known : await this.observe();
    const membership = reportWithoutAge(inputs.membership);
    if (membership !== this.#membership) this.#changedAt = [...this.#changedAt.slice(-2), now];
    this.#silentSince = silencesIn(inputs.membership).map((silentMs) => now - silentMs);
    this.#membership = membership;
    const { renewIntervalMs, lease, keeper } = this.#options;
    // Without quorum, only these renewals prevent a reset, so they are sent twice as often.
    const usual = inputs.quorate ? renewIntervalMs : renewIntervalMs / 2;
    const interval = this.#isClosing() ? CLOSING_RENEWAL_MS : usual;
    const isReported = this.#reportOf(inputs) === (this.#pendingReport ?? this.#lastReport);
    if (isReported && now - this.#lastBeat < interval) return;
    await this.#lrm.attempt("renew the node's Lease", async () => {
      await keeper.renewing(async () => {
        const { renewedAt } = lease.observation;
        await this.renew(signal);
        return lease.isHeld && lease.observation.renewedAt !== renewedAt;
      });
      if (now - this.#lastBeat > this.#options.leaseMs()) this.#lrm.onGap();
      this.#lastBeat = now;
      return false;
    });
  }

  /**
   * Nothing may be awaited between the observation and the write: an older list of guests would withdraw an announced
   * start.
   */
  async renew(signal: AbortSignal): Promise<Observed> {
    const inputs = await this.observe();
    const report = this.#reportOf(inputs);
    this.#pendingReport = report;
    try {
      await this.#options.lease.beat({ ...this.beat(inputs), onlyIfFree: !this.#mayRenew(inputs) }, signal);
    } finally {
      this.#pendingReport = undefined;
    }
    this.#lastReport = report;
    return inputs;
  }

  /** The parts of the report whose change triggers an immediate renewal. Guests' start times can wait. */
  #reportOf({ membership, processes, moves }: Observed): string {
    return `${reportWithoutAge(membership)}\n${this.mode}\n${[...processes.keys()].sort()}\n${moves}`;
  }
}
