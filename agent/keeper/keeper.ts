import type { Logger } from "../../lib/log.ts";
import type { AskCorosync } from "./ask-corosync.ts";
import type { KeeperConfig } from "./config.ts";
import type { DescriptorStore } from "./descriptor-store.ts";
import type { WatchdogDevice } from "./device.ts";
import { type History, judge } from "./proof.ts";
import { type ClockReply, type Hello, type KeeperStatus, Refused, type WatchdogRequest } from "./protocol.ts";
import type { Proof, ProofRecord, StateFile, StoredState } from "./state-file.ts";
import { Watchdog } from "./watchdog.ts";

export interface KeeperParts {
  config: KeeperConfig;
  release: string;
  bootId: string;
  device: WatchdogDevice;
  store: DescriptorStore;
  state: StateFile;
  record: ProofRecord;
  ask: AskCorosync;
  /** Reads CLOCK_BOOTTIME, which includes time spent suspended. */
  nowMs: () => number;
  wallTime: () => string;
  log: Logger;
}

/** Resolution of /proc/uptime, the keeper's clock. */
const CLOCK_STEP_MS = 10;
const REPEAT_LOG_MS = 10_000;

/**
 * Decides when to pet the watchdog. Invariants:
 *
 * 1. A pet requires evidence that this host's guests cannot be recovered elsewhere: a proof of quorum no older than
 *    proofMaxAgeMilliseconds, or an accepted Lease renewal sent within leaseMaxAgeMilliseconds. Opening or configuring
 *    the device counts as a pet. Exiting does not pet while systemd holds the device.
 * 2. The armed and expiring states are on disk before their request succeeds, and survive restarts of the keeper.
 *    No write blocks the corosync queries or the petting: on a busy disk, a write outlasts a proof of quorum.
 * 3. After `expire`, or if the host survived a deadline for its reset, nothing pets again in this boot.
 * 4. Arming is refused if the device's timeout exceeds the configured one.
 *
 * Arming requires a request and a proof of quorum. A disarmed keeper does not touch the device.
 */
export class Keeper {
  readonly #parts: KeeperParts;
  readonly #watchdog: Watchdog;
  #state: StoredState;
  /** The watchdog is closed, but the state file still records it as armed: a write has failed or is pending. */
  #isDiskStale = false;
  #lastWrite: Promise<void> = Promise.resolve();
  /** The request that is changing the state. Only `expire` may overlap it. */
  #command: WatchdogRequest["op"] | undefined;
  /** The state file cannot be read. So it is not known whether the watchdog was armed or ordered to expire. */
  #unreadable: string | undefined;
  #history: History | undefined;
  /** Start time of the last corosync query that proved quorum. */
  #proofAtMs: number | undefined;
  /** Send time of the last Lease renewal known to have been accepted. */
  #renewedAtMs: number | undefined;
  /** Time of the newest evidence that permits petting: a proof of quorum or a Lease renewal. */
  #aliveAtMs: number | undefined;
  /** Whether corosync's most recent answer proved quorum. An unanswered query does not clear it. */
  #isProofFinal = false;
  /** Corosync reports quorum, but is not trusted yet because it was recently unresponsive. */
  #isSettling = false;
  #error: string | undefined;
  #logged: { text: string; atMs: number } | undefined;

  /** Resumes the watchdog state of a previous keeper process, if there was one since the host booted. */
  constructor(parts: KeeperParts) {
    this.#parts = parts;
    this.#watchdog = new Watchdog(parts.device, parts.store, parts.config);
    this.#state = { armed: false, expiring: false, since: parts.wallTime(), bootId: parts.bootId };
    this.#watchdog.adopt();
    this.#restore();
  }

  #restore(): void {
    const { log, record, state } = this.#parts;
    const last = record.load();
    try {
      this.#takeOver(state.load(), last);
    } catch (error) {
      if (this.#watchdog.isOpen && last !== undefined) this.#assumeArmed(`cannot be read (${messageOf(error)})`, last);
      else {
        this.#unreadable = `the keeper's state cannot be read (${messageOf(error)}), so it arms and pets nothing; remove the file and restart quorate-keeper`;
        this.#reportError(this.#unreadable);
        return;
      }
    }
    if (!this.#state.armed) {
      // The watchdog is open but recorded as disarmed: a previous keeper died while disarming it. Finish the close.
      if (this.#watchdog.isOpen) this.#watchdog.abandon();
      return;
    }
    this.#proofAtMs = last?.askedAtMs;
    this.#aliveAtMs = last?.aliveAtMs ?? last?.askedAtMs;
    this.#history = last ?? { askedAtMs: Number.NEGATIVE_INFINITY, ringId: undefined };
    log.warn({ since: this.#state.since, expiring: this.#state.expiring }, "armed by an earlier keeper: resuming");
  }

  /** Continues with the last keeper's state, if that is from this boot. */
  #takeOver(stored: StoredState | undefined, last: Proof | undefined): void {
    // Even without a state file, the watchdog counts as armed if it is active and a keeper has petted it since boot.
    const isLeft = stored === undefined && last !== undefined && this.#watchdog.facts().active === true;
    // The last keeper may have ended before it could write that the host must reset.
    if (stored?.bootId === this.#parts.bootId) this.#state = { ...stored, ...(last?.expiring && { expiring: true }) };
    else if (this.#watchdog.isOpen || isLeft) this.#assumeArmed("is gone", last);
    else if (stored?.armed === true)
      this.#parts.log.warn({ since: stored.since }, "the watchdog was last armed in an earlier boot, and is not armed");
  }

  /** Treats the watchdog as armed. Used if it is open or active, but the state file is missing or unreadable. */
  #assumeArmed(why: string, last: Proof | undefined): void {
    this.#state = { ...this.#state, armed: true, expiring: last?.expiring === true };
    this.#parts.log.error(`the keeper's state ${why}, and the watchdog is open: it counts as armed`);
    this.#save({}).catch((error) => this.#reportError(messageOf(error)));
  }

  /** Queries corosync once, and pets only if the answer proves quorum or the node's Lease was recently renewed. */
  async tick(): Promise<void> {
    const doubt = this.#evaluateAnswer(await this.#parts.ask());
    if (doubt !== undefined && !this.#isLeaseFresh()) return this.#noPet(doubt);
    const aliveAtMs = (doubt === undefined ? this.#proofAtMs : this.#renewedAtMs) ?? Number.NaN;
    const gapMs = aliveAtMs - (this.#aliveAtMs ?? aliveAtMs);
    this.#aliveAtMs = Math.max(aliveAtMs, this.#aliveAtMs ?? aliveAtMs);
    if (this.#isPettable() && gapMs > this.#longestSurvivalMs()) this.#outlived(gapMs);
    if (this.#isPettable()) this.#keepAlive(doubt);
    else this.#noPet(doubt);
  }

  /** Records a corosync answer. @returns why it does not prove quorum, or undefined if it does */
  #evaluateAnswer(answer: Awaited<ReturnType<AskCorosync>>): string | undefined {
    this.#isSettling = false;
    if ("silent" in answer) return answer.silent;
    const { history, proves } = judge(this.#history, answer, this.#parts.config);
    this.#history = history;
    const { endsAtMs = Number.POSITIVE_INFINITY, neededVotes = 0, expirationTime } = this.#state.override ?? {};
    const isExpired = answer.askedAtMs >= endsAtMs && (answer.votes ?? 0) < neededVotes;
    this.#isProofFinal = proves && !isExpired;
    if (!answer.quorate) return "this host is in a partition without quorum";
    if (isExpired) return `corosync is quorate only by a quorum override, which expired at ${expirationTime}`;
    if (answer.inTouch === false) return "corosync reports quorum, but too few members answer its pings";
    this.#isSettling = !proves;
    if (!proves) return "corosync was silent for longer than its token time-out and is not believed yet";
    this.#proofAtMs = answer.askedAtMs;
    return undefined;
  }

  /** Executes a request from the keeper's socket, such as `arm` or `status`. @throws Refused */
  async handle({ op, sentAtMs, override }: WatchdogRequest): Promise<Hello | KeeperStatus | ClockReply> {
    if (op === "hello") return { ok: true, release: this.#parts.release, protocol: 1, pid: process.pid };
    if (op === "clock") return { ok: true, nowMs: this.#parts.nowMs() };
    if (op === "renewed") this.#recordRenewal(sentAtMs);
    if (op === "override") await this.#exclusively(op, () => this.#save({ override }));
    if (op === "arm") await this.#exclusively(op, () => this.#arm());
    if (op === "disarm") await this.#exclusively(op, () => this.#disarm());
    if (op === "expire") await this.#expire();
    return this.#status();
  }

  async #exclusively(op: WatchdogRequest["op"], work: () => Promise<void>): Promise<void> {
    this.#refuseInTrouble();
    if (this.#command !== undefined) throw new Refused("Busy", `"${this.#command}" is in progress; ask again`);
    this.#command = op;
    await work().finally(() => {
      this.#command = undefined;
    });
  }

  /** Records a Lease renewal. Its age counts from when it was sent, however late the notification arrives. */
  #recordRenewal(sentAtMs: number | undefined): void {
    if (sentAtMs === undefined || !(sentAtMs <= this.#parts.nowMs()))
      throw new Refused("NotMyClock", "sentAtMs must be a time that this keeper gave, by the operation clock");
    this.#renewedAtMs = Math.max(sentAtMs, this.#renewedAtMs ?? sentAtMs);
  }

  /** Waits for pending writes of the state file. */
  async flush(): Promise<void> {
    await this.#lastWrite.catch(() => undefined);
  }

  get isArmed(): boolean {
    return this.#state.armed;
  }

  /** Pets the watchdog. @param doubt why quorum is unproven, if only the Lease permits this pet */
  #keepAlive(doubt: string | undefined): void {
    try {
      this.#requireFreshEvidence();
      this.#watchdog.open();
      if (this.#watchdog.timeoutSeconds === undefined) this.#watchdog.setTimeout();
      this.#pet();
      if (doubt !== undefined) this.#reportError(`petting only because the node's Lease is renewed: ${doubt}`);
      else if (this.#error !== undefined) {
        this.#parts.log.warn("petting again");
        this.#error = undefined;
      }
    } catch (error) {
      this.#reportError(`the watchdog is not petted, and the host resets unless it can be soon: ${messageOf(error)}`);
      if (error instanceof Error && "code" in error && (error.code === "ENODEV" || error.code === "EBADF"))
        this.#watchdog.abandon();
    }
  }

  /** The only method that pets the watchdog. @throws Error unless quorum was proven or the Lease renewed recently */
  #pet(): void {
    this.#requireFreshEvidence();
    this.#watchdog.pet(this.#parts.nowMs());
    this.#record();
  }

  #record(): void {
    this.#parts.record.save({
      askedAtMs: this.#proofAtMs ?? Number.NEGATIVE_INFINITY,
      ...(this.#aliveAtMs === undefined ? {} : { aliveAtMs: this.#aliveAtMs }),
      ringId: this.#history?.ringId ?? "",
      ...(this.#state.expiring ? { expiring: true } : {}),
    });
  }

  async #arm(): Promise<void> {
    const { config, store, log, wallTime } = this.#parts;
    this.#refuseIfExpiring();
    const doubt = this.#error ?? "ask again";
    if (!this.#hasFreshProof())
      throw new Refused("NoQuorumProof", `without a fresh proof of quorum the host resets; ${doubt}`);
    if (this.#state.armed) {
      if (this.#watchdog.unfitness !== undefined) throw this.#watchdog.unfitness;
      if (this.#watchdog.petAtMs === undefined || this.#error !== undefined)
        throw new Refused("WatchdogUnavailable", `armed before, and not petted now: ${doubt}`);
      return;
    }
    if (config.descriptorStore === "Required" && !store.available) {
      const why = "no systemd holds the device when the keeper dies, so its death would pet";
      throw new Refused("NoDescriptorStore", `${why}; start it as quorate-keeper.service`);
    }
    await this.#save({ armed: true, since: wallTime() });
    this.#refuseIfExpiring();
    try {
      this.#requireFreshEvidence();
      this.#watchdog.open();
      this.#watchdog.setTimeout();
      if (this.#watchdog.unfitness !== undefined) throw this.#watchdog.unfitness;
      this.#error = undefined;
      this.#pet();
    } catch (error) {
      await this.#release();
      if (error instanceof Refused) throw error;
      const why = `${config.device} cannot be armed: ${messageOf(error)}. It must exist, and no other program may have it open (systemd with RuntimeWatchdogSec=, watchdogd, watchdog-mux, sbd)`;
      throw new Refused("WatchdogUnavailable", why);
    }
    log.warn({ device: config.device, timeoutSeconds: this.#watchdog.timeoutSeconds }, "armed");
  }

  async #disarm(): Promise<void> {
    const { device } = this.#parts.config;
    this.#refuseIfExpiring();
    if (!this.#state.armed) return this.#isDiskStale ? this.#save({}) : undefined;
    if (this.#watchdog.facts().nowayout === true) {
      const why = `${device} cannot be closed before the next boot (nowayout); the keeper keeps petting it`;
      throw new Refused("WatchdogNoWayOut", why);
    }
    // Fail before disarming if the state file is not writable, because the disarming could not be recorded.
    await this.#save({});
    this.#refuseIfExpiring();
    try {
      // Disarming requires an open watchdog device, and a restarted keeper may not have opened it yet.
      this.#watchdog.open();
    } catch (error) {
      throw new Refused("WatchdogUnavailable", `${device} cannot be closed: ${messageOf(error)}`);
    }
    await this.#release();
    this.#parts.log.warn({ device }, "disarmed");
  }

  /** Closes the watchdog, and reports it as disarmed even if the state file cannot be written. */
  async #release(): Promise<void> {
    const closed = () => {
      this.#state = { ...this.#state, armed: false };
    };
    if (this.#watchdog.isOpen) await this.#watchdog.close(closed);
    else closed();
    this.#isDiskStale = true;
    await this.#save({});
  }

  async #expire(): Promise<void> {
    this.#refuseInTrouble();
    if (!this.#state.armed)
      throw new Refused("NotArmed", "the watchdog is not armed, so nothing will reset this host; stop what runs here");
    await this.#letExpire("ordered");
  }

  #outlived(gapMs: number): void {
    const why = `the host had no proof of quorum for ${Math.round(gapMs)} ms and was not reset: it was suspended, or its watchdog does not work`;
    this.#error = why;
    this.#letExpire(why, { outlived: true }).catch((error) => this.#reportError(messageOf(error)));
  }

  /** Stops petting until the host resets, even if the state file cannot be written. @throws Refused */
  #letExpire(why: string, more: Pick<StoredState, "outlived"> = {}): Promise<void> {
    this.#state = { ...this.#state, ...more, expiring: true };
    this.#parts.log.fatal({ why }, "not petting again: the host resets");
    this.#record();
    return this.#save({});
  }

  /** Writes the state with `change`, after any earlier write, and then applies the change. @throws Refused */
  #save(change: Partial<StoredState>): Promise<void> {
    const write = async () => {
      await this.#parts.state.save({ ...this.#state, ...change }).catch((error: unknown) => {
        const why = `the keeper's state could not be written, so do not rely on it: ${messageOf(error)}`;
        throw new Refused("StateNotWritten", why);
      });
      this.#state = { ...this.#state, ...change };
      this.#isDiskStale = false;
    };
    this.#lastWrite = this.#lastWrite.then(write, write);
    return this.#lastWrite;
  }

  #refuseIfExpiring(): void {
    if (this.#state.expiring) throw new Refused("ExpireOrdered", "the host was told to reset; that cannot be undone");
  }

  #refuseInTrouble(): void {
    if (this.#unreadable !== undefined) throw new Refused("StateUnreadable", this.#unreadable);
    if (this.#watchdog.isClosing) throw new Refused("Busy", "the watchdog is being closed; ask again");
  }

  #isPettable(): boolean {
    return this.#state.armed && !this.#state.expiring && !this.#watchdog.isClosing;
  }

  #requireFreshEvidence(): void {
    if (!this.#hasFreshProof() && !this.#isLeaseFresh())
      throw new Refused("NoQuorumProof", "the proof of quorum was too old when it came");
  }

  /** Whether the node's Lease was renewed so recently that the CRM cannot take it before the watchdog would fire. */
  #isLeaseFresh(): boolean {
    const { leaseMaxAgeMilliseconds: maxAgeMs } = this.#parts.config;
    return maxAgeMs !== undefined && this.#renewedAtMs !== undefined && this.#ageMs(this.#renewedAtMs) <= maxAgeMs;
  }

  #hasFreshProof(): boolean {
    return (
      this.#isProofFinal &&
      this.#proofAtMs !== undefined &&
      this.#ageMs(this.#proofAtMs) <= this.#parts.config.proofMaxAgeMilliseconds
    );
  }

  /** An upper bound on the time since `atMs`: adds one clock step, because the clock rounds down. */
  #ageMs(atMs: number): number {
    return this.#parts.nowMs() - atMs + CLOCK_STEP_MS;
  }

  /** How long after its last proof of quorum or Lease renewal a working watchdog must have reset the host. */
  #longestSurvivalMs(): number {
    const { timeoutSeconds, proofMaxAgeMilliseconds, leaseMaxAgeMilliseconds = 0 } = this.#parts.config;
    const lastPetMs = Math.max(proofMaxAgeMilliseconds, leaseMaxAgeMilliseconds);
    return (this.#watchdog.timeoutSeconds ?? timeoutSeconds) * 1000 + lastPetMs + 1000;
  }

  #status(): KeeperStatus {
    const { armed, expiring, since, override } = this.#state;
    const { identity, nowayout } = this.#watchdog.facts();
    const { timeoutSeconds, isHeld, unfitness, petAtMs } = this.#watchdog;
    const { leaseMaxAgeMilliseconds: leaseMaxAgeMs } = this.#parts.config;
    const livesByLease = armed && !expiring && !this.#hasFreshProof() && this.#isLeaseFresh();
    return {
      ok: true,
      // With an unreadable state file, an earlier keeper may have armed the watchdog. While a request arms or disarms
      // it, the file may record it as armed, so callers must not assume that it is disarmed.
      armed: armed || this.#unreadable !== undefined || this.#command === "arm" || this.#command === "disarm",
      expiring,
      ...(this.#state.outlived === true ? { outlived: true } : {}),
      device: this.#parts.config.device,
      askedSeconds: this.#parts.config.timeoutSeconds,
      quorate: this.#hasFreshProof(),
      held: isHeld,
      ...(leaseMaxAgeMs === undefined ? {} : { leaseMaxAgeMs }),
      ...(livesByLease ? { livesByLease } : {}),
      ...(this.#isSettling ? { settling: true } : {}),
      ...(override === undefined ? {} : { overrideExpirationTime: override.expirationTime }),
      ...(armed ? { since } : {}),
      ...(identity === undefined ? {} : { identity }),
      // Omit the timeout while disarming, so that the agent stops relying on a watchdog that may close at any moment.
      ...(timeoutSeconds === undefined || this.#command === "disarm" ? {} : { timeoutSeconds }),
      ...(nowayout === undefined ? {} : { nowayout }),
      ...(this.#proofAtMs === undefined ? {} : { proofAgeMs: this.#ageMs(this.#proofAtMs) }),
      ...(petAtMs === undefined ? {} : { petAgeMs: this.#ageMs(petAtMs) }),
      error: this.#error ?? unfitness?.message,
    };
  }

  #noPet(why: string | undefined): void {
    if (this.#isPettable()) this.#reportError(`not petting: ${why}`);
    else if (!this.#state.armed) this.#error = this.#unreadable ?? why;
  }

  /** Records and logs an error. Repeats are logged every ten seconds, so that logging cannot stall the keeper. */
  #reportError(text: string): void {
    this.#error = text;
    const now = this.#parts.nowMs();
    if (this.#logged?.text === text && now - this.#logged.atMs < REPEAT_LOG_MS) return;
    this.#logged = { text, atMs: now };
    this.#parts.log.error(text);
  }
}

function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
