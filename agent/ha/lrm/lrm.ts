import {
  CLOSING_MS,
  CLOSING_RENEWAL_MS,
  formatRunningGuests,
  GUESTS_ANNOTATION,
  type IsolationPolicy,
  MEMBERSHIP_ANNOTATION,
  MODE_ANNOTATION,
  MOVES_ANNOTATION,
  type RunningGuests,
  reportLater,
  reportWithoutAge,
  silencesIn,
} from "../../../crds/index.ts";
import type { Clock } from "../../../lib/clock.ts";
import { classify, QuorateError } from "../../../lib/errors.ts";
import type { EventInput } from "../../../lib/kube/index.ts";
import type { Logger } from "../../../lib/log.ts";
import type { BootFile } from "./boot-file.ts";
import type { Beat, NodeLease } from "./node-lease.ts";
import { ShutdownEnd, type StartBarring } from "./shutdown-end.ts";
import {
  initialLrmState,
  type LrmEffect,
  type LrmEvent,
  type LrmParameters,
  type LrmState,
  type LrmView,
  lrmStep,
  type Outcome,
  type ReportedMode,
} from "./step/index.ts";
import type { WorkTable } from "./work.ts";

/** The input of an LRM step, without its Lease and its work. Everything is read at one moment. */
export interface LrmInputs {
  /** A fresh answer of this host's corosync says that it is quorate. */
  readonly quorate: boolean;
  /** The membership report for the Lease. */
  readonly membership: string;
  /** The guests of this cluster that have, or may have, a process on this host. No such guest is ever missing here. */
  readonly processes: RunningGuests;
  /** The report of live migrations for the Lease. Absent: this host takes part in none. */
  readonly moves?: string;
  readonly receives?: boolean;
  /**
   * The controllers know that the store went back, and compare the records with what runs. Nothing is begun meanwhile.
   */
  readonly storeWentBack: boolean;
  /** The caches hear from the API server. */
  readonly storeReadable: boolean;
  readonly watchdog: LrmView["watchdog"];
  readonly guests: LrmView["guests"];
  readonly bound?: LrmView["bound"];
  /** HA guests that run here, but belong to another node and are not moving here. */
  readonly strays: readonly string[];
  readonly undecided?: LrmView["undecided"];
  readonly disarmed: boolean;
  readonly maintenance: boolean;
  /** This host has left its cluster. */
  readonly hasLeft?: boolean;
  /** What this host does without quorum. `Reset`: also when its keeper does not let it live by its Lease. */
  readonly isolation: IsolationPolicy;
  readonly shutdown?: LrmView["shutdown"];
}

export interface LrmOptions {
  readonly node: string;
  readonly clock: Clock;
  readonly log: Logger;
  readonly lease: NodeLease;
  readonly work: WorkTable;
  readonly bootOrder: Pick<BootFile, "read" | "keep">;
  readonly startBar?: StartBarring;
  readonly observe: () => Promise<LrmInputs>;
  /** Reads all objects of guests with quorum, so that `observe` is up to date. */
  readonly relist: () => Promise<void>;
  /**
   * Whether the agent may go on after the store went back. Called once a round while the agent's Lease shows the
   * return.
   */
  readonly mayResume: (since: string) => Promise<boolean>;
  /**
   * Whether others have quorum without this host. Called once a round while it has none itself.
   * @param isNewLoss it had quorum since the last call
   */
  readonly isReplaced: (isNewLoss: boolean) => Promise<boolean>;
  /**
   * Ends the strays that certainly run on another node, too. Calls `expire` if that fails. Called once a round. Does
   * not wait.
   */
  readonly endStrays: (strays: readonly string[], expire: (why: string) => Promise<void>) => void;
  readonly keeper: {
    arm(): Promise<unknown>;
    disarm(): Promise<unknown>;
    expire(why: string): Promise<unknown>;
    renewing(renew: () => Promise<boolean>): Promise<void>;
  };
  /** Writes the result of a command. */
  readonly report: (guest: string, result: CommandResult) => Promise<void>;
  readonly onMode: (mode: ReportedMode, epoch: number | undefined) => void;
  readonly onEvent: (event: LrmEvent, type: EventInput["type"]) => void;
  readonly parameters: () => LrmParameters;
  readonly renewIntervalMs: number;
  /** How long the agent may act after a renewal, measured from before it was sent. At most L of the fencing rule. */
  readonly leaseMs: () => number;
  /**
   * The delays of the timings in force after which a majority's reports prove a node gone; undefined: not known yet.
   */
  readonly proofDelays: () => { readonly fenceMs: number | undefined; readonly silenceMs: number | undefined };
  /** Results that earlier runs of this agent have written: guest -> uid and outcome. */
  readonly knownResults: LrmState["done"];
}

export interface CommandResult {
  readonly uid: string;
  readonly outcome: Outcome;
  /** Who answers. */
  readonly nodeName: string;
  /** The watchdog was armed when the answer was decided. */
  readonly armed: boolean;
  readonly message?: string;
}

const ROUND_MS = 1_000;
/** Between two looks of a host without quorum at whether others have it. */
const ISOLATED_ROUND_MS = 500;
/** Used as the abort reason. Otherwise an error with a stack would be made each time. */
const WOKEN = "woken";
/** Steps within one round: acquire, arm and start follow each other at once. */
const STEPS_A_ROUND = 8;
const RESULTS_AT_ONCE = 4;

/**
 * The shell around `lrmStep`. It gathers the input, makes the step and carries out its effects. While that changes
 * anything, it steps again at once. If an effect fails, the next round sees the real state and repeats it.
 */
export class Lrm {
  readonly #options: LrmOptions;
  #state: LrmState;
  #wake: (() => void) | undefined;
  #poked = false;
  #lastRound = Number.NEGATIVE_INFINITY;
  #lastBeat = Number.NEGATIVE_INFINITY;
  #lastReport = "";
  /** The report of a renewal that is under way. It needs no second one. */
  #pendingReport: string | undefined;
  #membership = "";
  /** When its report of the membership last changed. A later change may be no change of members, so several count. */
  #changedAt: readonly number[] = [];
  /** Since when each silent peer is silent. */
  #silentSince: readonly number[] = [];
  readonly #unreported = new Map<string, CommandResult>();
  #mode: ReportedMode = "Idle";
  /** The epoch of the Lease for which the guests have been read with quorum, and the read that is under way. */
  #listedEpoch: number | undefined;
  #listing: Promise<void> | undefined;
  /** This host had no quorum in the last round, and lives by its Lease. */
  #isIsolated = false;
  #hadQuorum = false;
  readonly #end: ShutdownEnd;

  constructor(options: LrmOptions) {
    this.#options = options;
    this.#state = initialLrmState(options.knownResults);
    const { clock, startBar } = options;
    this.#end = new ShutdownEnd({ clock, startBar, attempt: (...tried) => this.#attempt(...tried) });
  }

  get state(): LrmState {
    return this.#state;
  }

  /** The ordered stop is complete. No guest under HA needs this agent any more. */
  get exited(): boolean {
    return this.#end.isOver;
  }

  /**
   * Renews the Lease now, with the present state.
   * @throws QuorateError LeaseNotHeld, or the error of the write. Then nothing may be begun.
   */
  async renewLeaseNow(signal: AbortSignal): Promise<void> {
    const { lease, node } = this.#options;
    const around = await this.#renew(signal);
    if (!around.quorate || !lease.isHeld || lease.observation.epoch !== this.#state.epoch)
      throw new QuorateError("LeaseNotHeld", `the Lease of ${node} is no longer held by its agent`);
  }

  /** Something changed: look at once. */
  poke(): void {
    this.#poked = true;
    this.#wake?.();
  }

  /** Runs until the signal aborts. Guests run on afterwards. */
  async run(signal: AbortSignal): Promise<void> {
    const boot = await this.#options.bootOrder.read();
    if (boot !== undefined) this.#state = { ...this.#state, boot };
    while (!signal.aborted) {
      this.#poked = false;
      try {
        await this.#round(signal);
      } catch (error) {
        if (signal.aborted) break;
        const failure = classify(error);
        this.#options.log.error(
          { reason: failure.reason, err: failure.class === "bug" ? failure : undefined },
          failure.message,
        );
      }
      if (!this.#poked && !signal.aborted) await this.#rest(signal);
    }
  }

  async #rest(signal: AbortSignal): Promise<void> {
    const nap = new AbortController();
    this.#wake = () => nap.abort(WOKEN);
    const ahead = this.#closings(this.#options.clock.elapsedMs()).filter((since) => since < 0);
    const untilClosing = Math.ceil(Math.min(ROUND_MS, ...ahead.map((since) => -since)));
    const usualMs = this.#isIsolated ? Math.min(untilClosing, ISOLATED_ROUND_MS) : untilClosing;
    const pauseMs = this.#isClosing() ? CLOSING_RENEWAL_MS : usualMs;
    await this.#options.clock.sleep(pauseMs, AbortSignal.any([signal, nap.signal])).catch(() => undefined);
    this.#wake = undefined;
  }

  async #round(signal: AbortSignal): Promise<void> {
    for (let step = 0; step < STEPS_A_ROUND && !signal.aborted; step += 1) {
      const now = this.#options.clock.elapsedMs();
      const sameRound = now - this.#lastRound < ROUND_MS;
      if (!sameRound) this.#lastRound = now;
      if (this.#options.lease.observation.readAt === undefined) await this.#readLease(signal);
      const around = await this.#observe();
      if (!sameRound) await this.#heal(around, signal);
      const { lease } = this.#options;
      const { observation } = lease;
      const view: LrmView = {
        node: this.#options.node,
        quorate: around.quorate,
        storeReadable: around.storeReadable && this.#observationIsFresh(now),
        lease: {
          holder: observation.holder,
          epoch: observation.epoch,
          taken: observation.word === "taken",
          ...(observation.lost === undefined ? {} : { lost: true }),
          ...(observation.wentBackSince === undefined ? {} : { wentBack: true }),
        },
        ...(this.#isListed && !around.storeWentBack ? {} : { unlisted: true }),
        watchdog: around.watchdog,
        guests: around.guests,
        ...(around.bound === undefined ? {} : { bound: around.bound }),
        strays: around.strays,
        ...(around.undecided === undefined ? {} : { undecided: around.undecided }),
        ...(around.receives && { receives: true }),
        work: this.#options.work.view,
        disarmed: around.disarmed,
        maintenance: around.maintenance,
        hasLeft: around.hasLeft === true,
        ...((await this.#isReplaced(around)) ? { replaced: true } : {}),
        ...(around.shutdown === undefined ? {} : { shutdown: around.shutdown }),
        reportedMode: this.#mode,
        sameRound,
      };
      const result = lrmStep(this.#state, view, now, this.#options.parameters());
      this.#state = result.state;
      this.#listOnce(around);
      for (const event of result.events) {
        if (event.class !== "role")
          this.#options.onEvent(event, event.level === "info" || event.level === "notice" ? "Normal" : "Warning");
        const { class: of, kind, subject, data } = event;
        this.#options.log.info({ class: of, kind, subject, ...data }, event.message);
      }
      if (!this.#end.hasBegun && (!lease.mayBeVacated || around.hasLeft === true))
        await this.#end.liftBar(around.hasLeft === true ? [] : guestsUnderHa(around));
      let again = false;
      for (const effect of result.effects) again = (await this.#apply(effect, around, signal)) || again;
      if (this.#end.hasBegun) await this.#runPending(around, signal);
      const isQuiet = result.effects.every(({ type }) => type === "renewLease");
      await this.#beatIfDue(signal, isQuiet ? around : undefined);
      await this.#reportResults();
      await this.#attempt("keep the order of starts", async () => {
        await this.#options.bootOrder.keep(this.#state.boot);
        return false;
      });
      if (!again) return;
    }
  }

  /**
   * Whether the view of the Lease is fresh enough. After an old renewal nothing may be begun. A Lease that is missing
   * or held by somebody else cannot be renewed here. Then the last read counts, because this host must know that its
   * Lease was taken.
   */
  #observationIsFresh(now: number): boolean {
    const { holder, renewedAt, readAt } = this.#options.lease.observation;
    if (readAt === undefined) return false;
    const cannotRenew = holder === "crm" || holder === "other" || holder === "missing";
    const at = cannotRenew ? readAt : renewedAt;
    return at === undefined || now - at <= this.#options.leaseMs();
  }

  async #readLease(signal: AbortSignal): Promise<void> {
    await this.#attempt("read the node's Lease", async () => {
      await this.#options.lease.read(signal);
      return false;
    });
  }

  /** Settles differences between the records and what runs, before anything is begun. */
  async #heal(around: Observed, signal: AbortSignal): Promise<void> {
    const { lease, endStrays, mayResume } = this.#options;
    const { wentBackSince, lost } = lease.observation;
    if (wentBackSince === undefined) {
      endStrays(around.storeReadable ? around.strays : [], (why) => this.#expire(why));
      return;
    }
    this.#listedEpoch = undefined;
    if (!around.quorate || lost !== undefined) return;
    await this.#attempt("resume after an etcd restore", async () => {
      if (await mayResume(wentBackSince)) await lease.resume(this.#beat(around), signal);
      return false;
    });
  }

  async #isReplaced({ quorate, isolation, storeReadable }: Observed): Promise<boolean> {
    this.#isIsolated = !quorate && isolation !== "Reset";
    this.#hadQuorum ||= quorate;
    if (quorate || isolation !== "GiveUp" || !storeReadable || !this.#options.lease.isHeld) return false;
    let replaced = false;
    await this.#attempt("see whether others have quorum", async () => {
      replaced = await this.#options.isReplaced(this.#hadQuorum);
      this.#hadQuorum = false;
      return false;
    });
    return replaced;
  }

  /**
   * Without quorum, only a boot that lives by its Lease renews it. The others must be able to prove that a host is gone
   * that is to be reset, and that an earlier boot is, whose guests ended with it.
   */
  #mayRenew({ quorate, isolation }: Observed): boolean {
    return quorate || (isolation !== "Reset" && this.#options.lease.isHeld);
  }

  get #isListed(): boolean {
    return this.#state.epoch !== undefined && this.#listedEpoch === this.#state.epoch;
  }

  /**
   * The caches may be older than the acquisition of the Lease. Guests that they show here may belong to other nodes by
   * now.
   */
  #listOnce({ storeWentBack }: Observed): void {
    const { epoch } = this.#state;
    // The corrections of the controllers are read when they are complete.
    if (epoch === undefined || storeWentBack) this.#listedEpoch = undefined;
    if (epoch === undefined || storeWentBack || this.#isListed || this.#listing !== undefined) return;
    this.#listing = this.#attempt("read what is to run here", async () => {
      await this.#options.relist();
      if (this.#state.epoch === epoch) this.#listedEpoch = epoch;
      return false;
    }).then(() => {
      this.#listing = undefined;
      this.poke();
    });
  }

  async #expire(why: string): Promise<void> {
    const { lease, keeper, log } = this.#options;
    log.fatal({ why }, "this host is fenced while guests may run: the watchdog is left to reset it");
    await this.#attempt("record that this boot is fenced", async () => {
      await lease.lose(why);
      return false;
    });
    await this.#attempt("order the watchdog to expire", async () => {
      await keeper.expire(why);
      return false;
    });
  }

  async #apply(effect: LrmEffect, around: Observed, signal: AbortSignal): Promise<boolean> {
    const { lease, work, keeper } = this.#options;
    switch (effect.type) {
      case "acquireLease":
        return this.#attempt("acquire the node's Lease", () =>
          lease.acquire({ ...this.#beat(around), guestsMayRun: mayRun(around) }, signal),
        );
      case "releaseLease":
        if (effect.cause === "shutdown") this.#end.owe(effect.type);
        // Nothing keeps this host alive without its Lease. If the watchdog can't be closed now, both are tried again.
        if (effect.cause === "isolation" && !(await this.#disarm())) return false;
        return this.#release(around, signal);
      case "renewLease":
        return false;
      case "armWatchdog":
        return this.#attempt("arm the watchdog", async () => {
          await keeper.arm();
          return true;
        });
      case "disarmWatchdog":
        if (effect.cause === "shutdown") this.#end.owe(effect.type);
        return this.#disarm();
      case "expireWatchdog":
        await this.#expire(effect.why);
        return false;
      case "start":
        work.begin(effect.guest, effect.uid, { action: "start", data: effect.data });
        return false;
      case "stop":
        work.begin(effect.guest, effect.uid, {
          action: "stop",
          ...(effect.timeoutSeconds === undefined ? {} : { timeoutSeconds: effect.timeoutSeconds }),
        });
        return false;
      case "handOver":
        work.begin(effect.guest, effect.uid, { action: "stop", handsOver: true });
        return false;
      case "move":
        work.begin(effect.guest, effect.uid, { action: "move", target: effect.target, mode: effect.mode });
        return false;
      case "giveUpMove":
        work.giveUp(effect.guest);
        return false;
      case "report":
        this.#unreported.set(effect.guest, {
          uid: effect.uid,
          outcome: effect.outcome,
          nodeName: this.#options.node,
          armed: effect.armed,
          ...(effect.message === undefined ? {} : { message: effect.message }),
        });
        return false;
      case "forgetWork":
        work.forget(effect.guest);
        return false;
      case "setMode":
        this.#mode = effect.mode;
        this.#options.onMode(effect.mode, this.#state.epoch);
        return false;
      case "exit":
        this.#end.begin();
        if (around.shutdown?.kind !== "agent-restart" && around.processes.size === 0) this.#end.owe("vacate");
        return false;
    }
  }

  #runPending(around: Observed, signal: AbortSignal): Promise<void> {
    return this.#end.pay({
      disarm: () => this.#disarm(),
      release: () => this.#release(around, signal),
      beat: () => this.#options.lease.beat({ ...this.#beat(around), onlyIfFree: true }, signal),
      guestsUnderHa: guestsUnderHa(around),
    });
  }

  async #disarm(): Promise<boolean> {
    return this.#attempt("disarm the watchdog", async () => {
      await this.#options.keeper.disarm();
      this.#end.paid("disarmWatchdog");
      return true;
    });
  }

  async #release(around: Observed, signal: AbortSignal): Promise<boolean> {
    return this.#attempt("release the node's Lease", async () => {
      await this.#options.lease.release(this.#beat(around), signal);
      this.#end.paid("releaseLease");
      return true;
    });
  }

  async #attempt(what: string, effort: () => Promise<boolean>): Promise<boolean> {
    try {
      return await effort();
    } catch (error) {
      const failure = classify(error);
      this.#options.log.warn({ reason: failure.reason }, `could not ${what}: ${failure.message}`);
      return false;
    }
  }

  /** A result that can't be written now is kept and written later, because the step reports it only once. */
  async #reportResults(): Promise<void> {
    const write = ([guest, result]: [string, CommandResult]) =>
      this.#attempt(`report the result of "${guest}"`, async () => {
        await this.#options.report(guest, result);
        if (this.#unreported.get(guest) === result) this.#unreported.delete(guest);
        return false;
      });
    const results = [...this.#unreported];
    while (results.length > 0) await Promise.all(results.splice(0, RESULTS_AT_ONCE).map(write));
  }

  /**
   * A node left the membership or fell silent some time ago, and the proof that it is gone may now need just one more
   * report of this host.
   */
  #isClosing(): boolean {
    return this.#closings(this.#options.clock.elapsedMs()).some((since) => since >= 0 && since < CLOSING_MS);
  }

  /** For each such proof, the milliseconds since it could be complete. Negative before that. */
  #closings(now: number): number[] {
    const { fenceMs, silenceMs } = this.#options.proofDelays();
    return [
      ...(fenceMs === undefined ? [] : this.#changedAt.map((at) => now - at - fenceMs)),
      ...(silenceMs === undefined ? [] : this.#silentSince.map((since) => now - since - silenceMs)),
    ];
  }

  async #observe(): Promise<Observed> {
    const observedAt = this.#options.clock.elapsedMs();
    return { ...(await this.#options.observe()), observedAt };
  }

  #beat(around: Observed): Beat {
    return {
      vacated: this.#end.barred,
      annotations: () => ({
        [MEMBERSHIP_ANNOTATION]: reportLater(around.membership, this.#options.clock.elapsedMs() - around.observedAt),
        [MODE_ANNOTATION]: this.#mode,
        [GUESTS_ANNOTATION]: formatRunningGuests(around.processes),
        ...(around.moves !== undefined && { [MOVES_ANNOTATION]: around.moves }),
      }),
    };
  }

  /**
   * Sends the heartbeat. It reports the state right before it is sent: the round may have begun long ago.
   * @param known of a step that did nothing. If no time has passed, it decides whether one is due.
   */
  async #beatIfDue(signal: AbortSignal, known?: Observed): Promise<void> {
    const now = this.#options.clock.elapsedMs();
    const around = known?.observedAt === now ? known : await this.#observe();
    const membership = reportWithoutAge(around.membership);
    if (membership !== this.#membership) this.#changedAt = [...this.#changedAt.slice(-2), now];
    this.#silentSince = silencesIn(around.membership).map((silentMs) => now - silentMs);
    this.#membership = membership;
    const { renewIntervalMs, lease, keeper } = this.#options;
    // Without quorum, the host lives by these renewals alone.
    const usual = around.quorate ? renewIntervalMs : renewIntervalMs / 2;
    const interval = this.#isClosing() ? CLOSING_RENEWAL_MS : usual;
    const isReported = this.#reportOf(around) === (this.#pendingReport ?? this.#lastReport);
    if (isReported && now - this.#lastBeat < interval) return;
    await this.#attempt("renew the node's Lease", async () => {
      await keeper.renewing(async () => {
        const { renewedAt } = lease.observation;
        await this.#renew(signal);
        return lease.isHeld && lease.observation.renewedAt !== renewedAt;
      });
      // The store may have gone back meanwhile. So everything is read anew, as after an acquisition.
      if (now - this.#lastBeat > this.#options.leaseMs()) this.#listedEpoch = undefined;
      this.#lastBeat = now;
      return false;
    });
  }

  /**
   * Nothing may be awaited between the observation and the write: an older list of guests would withdraw an announced
   * start.
   */
  async #renew(signal: AbortSignal): Promise<Observed> {
    const around = await this.#observe();
    const report = this.#reportOf(around);
    this.#pendingReport = report;
    try {
      await this.#options.lease.beat({ ...this.#beat(around), onlyIfFree: !this.#mayRenew(around) }, signal);
    } finally {
      this.#pendingReport = undefined;
    }
    this.#lastReport = report;
    return around;
  }

  /**
   * A change of this is reported at once. The start times of guests decide nothing, so they wait for the next renewal.
   */
  #reportOf({ membership, processes, moves }: Observed): string {
    return `${reportWithoutAge(membership)}\n${this.#mode}\n${[...processes.keys()].sort()}\n${moves}`;
  }
}

function guestsUnderHa({ guests }: LrmInputs): string[] {
  return Object.keys(guests).filter((name) => !guests[name]?.withoutHa);
}

/** Whether a guest under HA may have a process here. */
function mayRun({ guests, strays, processes }: LrmInputs): boolean {
  return (
    strays.length > 0 ||
    Object.entries(guests).some(
      ([name, { running, withoutHa }]) => !withoutHa && (running !== false || processes.has(name)),
    )
  );
}

/** The inputs, and when they were read. */
type Observed = LrmInputs & { readonly observedAt: number };
