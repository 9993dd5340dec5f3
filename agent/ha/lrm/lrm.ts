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
import { classify, QuorateError } from "../../../lib/errors.ts";
import type { EventInput } from "../../../lib/kube/index.ts";
import type { NodeContext } from "../../context.ts";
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

/** The inputs of an LRM step, other than the Lease and running operations. All are read at the same instant. */
export interface LrmInputs {
  /** This host's corosync has recently reported quorum. */
  readonly quorate: boolean;
  /** The membership report for the Lease. */
  readonly membership: string;
  /** Every guest of this cluster that has, or may have, a process on this host. */
  readonly processes: RunningGuests;
  /** The report of live migrations for the Lease. Absent: this host takes part in none. */
  readonly moves?: string;
  readonly receives?: boolean;
  /** The controllers are reconciling the objects with the hosts after an etcd restore. No operation may start. */
  readonly storeWentBack: boolean;
  /** The watch caches are up to date. */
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
  /** What this host does without quorum. Also `Reset` if its keeper does not accept Lease renewals in its place. */
  readonly isolation: IsolationPolicy;
  readonly shutdown?: LrmView["shutdown"];
}

export interface LrmOptions extends Pick<NodeContext, "node" | "clock" | "log"> {
  readonly lease: NodeLease;
  readonly work: WorkTable;
  readonly bootOrder: Pick<BootFile, "read" | "keep">;
  readonly startBar?: StartBarring;
  readonly observe: () => Promise<LrmInputs>;
  /** Reads all objects of guests with quorum, so that `observe` is up to date. */
  readonly relist: () => Promise<void>;
  /** Whether the agent may resume after an etcd restore. Called once a round while its Lease reports the restore. */
  readonly mayResume: (since: string) => Promise<boolean>;
  /**
   * Whether the other hosts have quorum without this one. Called once a round while this host has no quorum.
   * @param isNewLoss whether this host had quorum since the last call
   */
  readonly isReplaced: (isNewLoss: boolean) => Promise<boolean>;
  /** Kills, in the background, local guests that verifiably also run on another node. Calls `expire` if that fails. */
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
  /** How long the agent may act after sending a renewal. At most the Lease duration that fencing assumes. */
  readonly leaseMs: () => number;
  /** The delays after which the majority's reports prove a lost node fenced. Undefined until they are known. */
  readonly proofDelays: () => { readonly fenceMs: number | undefined; readonly silenceMs: number | undefined };
  /** Results that earlier runs of this agent have written: guest -> uid and outcome. */
  readonly knownResults: LrmState["done"];
}

export interface CommandResult {
  readonly uid: string;
  readonly outcome: Outcome;
  /** The node that executed the command. */
  readonly nodeName: string;
  /** Whether the watchdog was armed when the result was determined. */
  readonly armed: boolean;
  readonly message?: string;
}

const ROUND_MS = 1_000;
/** How often a host without quorum checks whether the other hosts have it. */
const ISOLATED_ROUND_MS = 500;
/** A constant abort reason, which avoids creating an error with a stack trace at each wake-up. */
const WOKEN = "woken";
/** Maximum steps per round. Several are needed to acquire the Lease, arm and start without a pause. */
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
  /** The report in the Lease renewal that is in flight, so that it is not sent twice. */
  #pendingReport: string | undefined;
  #membership = "";
  /** Times of the last changes of the membership report. Several are kept, because not each one is a node's loss. */
  #changedAt: readonly number[] = [];
  /** When each silent corosync peer stopped responding. */
  #silentSince: readonly number[] = [];
  readonly #unreported = new Map<string, CommandResult>();
  #mode: ReportedMode = "Idle";
  /** The epoch of the Lease for which the guests have been read with quorum, and the read that is under way. */
  #listedEpoch: number | undefined;
  #listing: Promise<void> | undefined;
  /** This host had no quorum in the last round, so only Lease renewals prevent its reset. */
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

  /** Whether the orderly shutdown is complete, so that no HA guest needs this agent. */
  get exited(): boolean {
    return this.#end.isOver;
  }

  /**
   * Renews the Lease immediately with the current report.
   * @throws QuorateError LeaseNotHeld, or the write's error. The caller must then not proceed.
   */
  async renewLeaseNow(signal: AbortSignal): Promise<void> {
    const { lease, node } = this.#options;
    const around = await this.#renew(signal);
    if (!around.quorate || !lease.isHeld || lease.observation.epoch !== this.#state.epoch)
      throw new QuorateError("LeaseNotHeld", `the Lease of ${node} is no longer held by its agent`);
  }

  /** Starts the next round immediately. */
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
   * Whether the Lease was renewed recently enough to act. If it is missing or has another holder, the time of the last
   * read counts instead, so that the step can react to its loss.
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

  /** Kills duplicate guest processes or, after an etcd restore, tries to resume. Runs before each round's step. */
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
   * Without quorum, a held Lease is renewed only if this boot holds it and the isolation policy is not `Reset`.
   * Otherwise renewals would prevent the proof that this host, or its earlier boot, is fenced.
   */
  #mayRenew({ quorate, isolation }: Observed): boolean {
    return quorate || (isolation !== "Reset" && this.#options.lease.isHeld);
  }

  get #isListed(): boolean {
    return this.#state.epoch !== undefined && this.#listedEpoch === this.#state.epoch;
  }

  /** Relists the objects once per Lease epoch: guests may have moved to other nodes before the Lease was acquired. */
  #listOnce({ storeWentBack }: Observed): void {
    const { epoch } = this.#state;
    // After an etcd restore, relist only when the controllers have finished their corrections.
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
        // An armed host without quorum resets once its Lease is released, so disarm first. A failure retries both.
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
   * Renews the Lease if the interval has elapsed or the report has changed. The report is read right before sending.
   * @param known the inputs of a step without effects, reused for that check if no time has passed
   */
  async #beatIfDue(signal: AbortSignal, known?: Observed): Promise<void> {
    const now = this.#options.clock.elapsedMs();
    const around = known?.observedAt === now ? known : await this.#observe();
    const membership = reportWithoutAge(around.membership);
    if (membership !== this.#membership) this.#changedAt = [...this.#changedAt.slice(-2), now];
    this.#silentSince = silencesIn(around.membership).map((silentMs) => now - silentMs);
    this.#membership = membership;
    const { renewIntervalMs, lease, keeper } = this.#options;
    // Without quorum, only these renewals prevent a reset, so they are sent twice as often.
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
      // etcd may have been restored during a gap in renewals, so relist as after acquiring the Lease.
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

  /** The parts of the report whose change triggers an immediate renewal. Guests' start times can wait. */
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
