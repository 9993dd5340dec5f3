import type { Logger } from "../lib/log.ts";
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
  /** CLOCK_BOOTTIME: it counts suspend. */
  nowMs: () => number;
  wallTime: () => string;
  log: Logger;
}

/** /proc/uptime counts in these steps. */
const CLOCK_STEP_MS = 10;
const REPEAT_LOG_MS = 10_000;

/**
 * The rules by which the watchdog is petted. What must never be broken:
 *
 * 1. A pet needs evidence that nobody may recover the guests of this host: a proof of quorum that is at most F old when
 *    the pet is written, or the word that the node's Lease was renewed, sent at most F_L ago. Nothing else pets: no
 *    timer, no opening or setting of the device without that evidence, no end of this process while systemd holds the
 *    device.
 * 2. What is armed or expiring is on the disk before anyone is told, and holds until the host was reset.
 * 3. After `expire`, or when the host outlived a time in which it had to be reset, nothing pets again in this boot.
 * 4. The device never has a longer time-out than was asked for when it was armed.
 *
 * Only a proof of quorum arms. The keeper never arms by itself, and while it is not armed it touches nothing.
 */
export class Keeper {
  readonly #parts: KeeperParts;
  readonly #watchdog: Watchdog;
  #state: StoredState;
  /** The state file still says that the watchdog is armed, and could not be corrected. */
  #isDiskStale = false;
  /** The state file cannot be read. So it is not known whether the watchdog was armed or ordered to expire. */
  #unreadable: string | undefined;
  #history: History | undefined;
  /** When the last question was asked whose answer proved quorum. */
  #proofAtMs: number | undefined;
  /** When the last renewal of the node's Lease was sent that is known to be accepted. */
  #renewedAtMs: number | undefined;
  /** When the newest evidence began by which this host lives: the question to corosync, or the renewal. */
  #aliveAtMs: number | undefined;
  /** Corosync has not answered otherwise since. Silence alone does not end the proof before F is over. */
  #isProofFinal = false;
  /** Corosync says that it is quorate, but is not believed yet, because it was silent before. */
  #isSettling = false;
  #error: string | undefined;
  #logged: { text: string; atMs: number } | undefined;

  /** Continues from the state that an earlier keeper of this boot left. */
  constructor(parts: KeeperParts) {
    this.#parts = parts;
    this.#watchdog = new Watchdog(parts.device, parts.store, parts.config);
    this.#state = { armed: false, expiring: false, since: parts.wallTime(), bootId: parts.bootId };
    this.#watchdog.adopt();
    this.#restore();
  }

  #restore(): void {
    const { log, record, bootId, state } = this.#parts;
    const last = record.load();
    try {
      const stored = state.load();
      // An earlier keeper of this boot petted the device and gave it up after a failure. Later orders are not known.
      const isLeft = stored === undefined && last !== undefined && this.#watchdog.facts().active === true;
      if (stored?.bootId === bootId) this.#state = stored;
      else if (this.#watchdog.isOpen || isLeft) this.#takeUp("is gone", last);
      else if (stored?.armed === true)
        log.warn({ since: stored.since }, "the host was reset since the watchdog was armed: it is not armed now");
    } catch (error) {
      if (this.#watchdog.isOpen && last !== undefined) this.#takeUp(`cannot be read (${words(error)})`, last);
      else {
        this.#unreadable = `the keeper's state cannot be read (${words(error)}), so it arms and pets nothing; remove the file and restart quorate-keeper`;
        this.#complain(this.#unreadable);
        return;
      }
    }
    if (!this.#state.armed) {
      // An earlier keeper died between the magic letter and the last close. So this keeper closes the device.
      if (this.#watchdog.isOpen) this.#watchdog.abandon();
      return;
    }
    this.#proofAtMs = last?.askedAtMs;
    this.#aliveAtMs = last?.aliveAtMs ?? last?.askedAtMs;
    this.#history = last ?? { askedAtMs: Number.NEGATIVE_INFINITY, ringId: undefined };
    log.warn({ since: this.#state.since, expiring: this.#state.expiring }, "armed by an earlier keeper: resuming");
  }

  /**
   * Systemd has handed over the open device, or the device is still counting. It counts as armed, unless the state file
   * says "closed".
   */
  #takeUp(why: string, last: Proof | undefined): void {
    this.#state = { ...this.#state, armed: true, expiring: last?.expiring === true };
    this.#parts.log.error(`the keeper's state ${why}, and the watchdog is open: it counts as armed`);
    this.#orComplain(() => this.#save({}));
  }

  /** Asks corosync once, and pets only if the answer is a proof, or if the node's Lease is renewed. */
  async tick(): Promise<void> {
    const doubt = this.#doubtIn(await this.#parts.ask());
    if (doubt !== undefined && !this.#isLeaseFresh()) return this.#noPet(doubt);
    const aliveAtMs = (doubt === undefined ? this.#proofAtMs : this.#renewedAtMs) ?? Number.NaN;
    const gapMs = aliveAtMs - (this.#aliveAtMs ?? aliveAtMs);
    this.#aliveAtMs = Math.max(aliveAtMs, this.#aliveAtMs ?? aliveAtMs);
    if (this.#isPettable() && gapMs > this.#longestSurvivalMs()) this.#outlived(gapMs);
    if (this.#isPettable()) this.#keepAlive(doubt);
    else this.#noPet(doubt);
  }

  /** @returns why the answer is no proof of quorum; undefined: it is one */
  #doubtIn(answer: Awaited<ReturnType<AskCorosync>>): string | undefined {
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

  /** @throws Refused */
  async handle({ op, sentAtMs, override }: WatchdogRequest): Promise<Hello | KeeperStatus | ClockReply> {
    if (op === "hello") return { ok: true, release: this.#parts.release, protocol: 1, pid: process.pid };
    if (op === "clock") return { ok: true, nowMs: this.#parts.nowMs() };
    if (op === "renewed") this.#hearOfRenewal(sentAtMs);
    if (op === "override") {
      this.#refuseInTrouble();
      this.#save({ override });
    }
    if (op === "arm") await this.#arm();
    if (op === "disarm") await this.#disarm();
    if (op === "expire") this.#expire();
    return this.#status();
  }

  /** The word counts from when the renewal was sent, however late it comes. */
  #hearOfRenewal(sentAtMs: number | undefined): void {
    if (sentAtMs === undefined || !(sentAtMs <= this.#parts.nowMs()))
      throw new Refused("NotMyClock", "sentAtMs must be a time that this keeper gave, by the operation clock");
    this.#renewedAtMs = Math.max(sentAtMs, this.#renewedAtMs ?? sentAtMs);
  }

  get isArmed(): boolean {
    return this.#state.armed;
  }

  /** @param doubt why there is no quorum. Then the Lease keeps this host alive. */
  #keepAlive(doubt: string | undefined): void {
    try {
      this.#requireFreshEvidence();
      this.#watchdog.open();
      if (this.#watchdog.timeoutSeconds === undefined) this.#watchdog.setTimeout();
      this.#pet();
      if (doubt !== undefined) this.#complain(`petting only because the node's Lease is renewed: ${doubt}`);
      else if (this.#error !== undefined) {
        this.#parts.log.warn("petting again");
        this.#error = undefined;
      }
    } catch (error) {
      this.#complain(`the watchdog is not petted, and the host resets unless it can be soon: ${words(error)}`);
      if (error instanceof Error && "code" in error && (error.code === "ENODEV" || error.code === "EBADF"))
        this.#watchdog.abandon();
    }
  }

  /** The only place that writes a pet. @throws Error */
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
    this.#refuseInTrouble();
    const { config, store, log, wallTime } = this.#parts;
    if (this.#state.expiring)
      throw new Refused("ExpireOrdered", "the host was told to reset; it arms again in its next boot");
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
    this.#save({ armed: true, since: wallTime() });
    try {
      this.#watchdog.open();
      this.#watchdog.setTimeout();
      if (this.#watchdog.unfitness !== undefined) throw this.#watchdog.unfitness;
      this.#error = undefined;
      this.#pet();
    } catch (error) {
      await this.#release();
      if (error instanceof Refused) throw error;
      const why = `${config.device} cannot be armed: ${words(error)}. It must exist, and no other program may have it open (systemd with RuntimeWatchdogSec=, watchdogd, watchdog-mux, sbd)`;
      throw new Refused("WatchdogUnavailable", why);
    }
    log.warn({ device: config.device, timeoutSeconds: this.#watchdog.timeoutSeconds }, "armed");
  }

  async #disarm(): Promise<void> {
    this.#refuseInTrouble();
    const { device } = this.#parts.config;
    if (this.#state.expiring) throw new Refused("ExpireOrdered", "the host was told to reset; that cannot be undone");
    if (!this.#state.armed) {
      if (this.#isDiskStale) this.#save({ armed: false });
      return;
    }
    if (this.#watchdog.facts().nowayout === true) {
      const why = `${device} cannot be closed before the next boot (nowayout); the keeper keeps petting it`;
      throw new Refused("WatchdogNoWayOut", why);
    }
    // Written before anything is done: if the disk cannot take this write, it could not take the later one ("closed")
    // either.
    this.#save({});
    try {
      // A watchdog that an earlier keeper armed is still counting, also before this one has opened it.
      this.#watchdog.open();
    } catch (error) {
      throw new Refused("WatchdogUnavailable", `${device} cannot be closed: ${words(error)}`);
    }
    await this.#release();
    this.#parts.log.warn({ device }, "disarmed");
  }

  /**
   * Once the device is closed, nothing resets this host. So the watchdog must not be reported as armed, even if the
   * write to the disk fails.
   */
  async #release(): Promise<void> {
    const closed = () => {
      this.#state = { ...this.#state, armed: false };
    };
    if (this.#watchdog.isOpen) await this.#watchdog.close(closed);
    else closed();
    this.#isDiskStale = true;
    this.#save({ armed: false });
  }

  #expire(): void {
    this.#refuseInTrouble();
    if (!this.#state.armed)
      throw new Refused("NotArmed", "the watchdog is not armed, so nothing will reset this host; stop what runs here");
    this.#letExpire("ordered");
  }

  #outlived(gapMs: number): void {
    const why = `the host had no proof of quorum for ${gapMs} ms and was not reset: it was suspended, or its watchdog does not work`;
    this.#error = why;
    this.#orComplain(() => this.#letExpire(why, { outlived: true }));
  }

  /** Set in memory first: this keeper never pets again, even if the write to the disk fails. @throws Refused */
  #letExpire(why: string, more: Pick<StoredState, "outlived"> = {}): void {
    this.#state = { ...this.#state, ...more, expiring: true };
    this.#parts.log.fatal({ why }, "not petting again: the host resets");
    this.#record();
    this.#save({ expiring: true });
  }

  #save(change: Partial<StoredState>): void {
    const next = { ...this.#state, ...change };
    try {
      this.#parts.state.save(next);
    } catch (error) {
      const why = `the keeper's state could not be written, so do not rely on it: ${words(error)}`;
      throw new Refused("StateNotWritten", why);
    }
    this.#state = next;
    this.#isDiskStale = false;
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
      throw new Error("the proof of quorum was too old when it came");
  }

  /** The node's Lease was renewed so lately that nobody else can have it while this host lives on. */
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

  /** Rounded up, as the clock rounds down. */
  #ageMs(atMs: number): number {
    return this.#parts.nowMs() - atMs + CLOCK_STEP_MS;
  }

  /** Counted from the last evidence: the last possible pet, the time-out, and one second for the device. */
  #longestSurvivalMs(): number {
    const { timeoutSeconds, proofMaxAgeMilliseconds, leaseMaxAgeMilliseconds = 0 } = this.#parts.config;
    const lastPetMs = Math.max(proofMaxAgeMilliseconds, leaseMaxAgeMilliseconds);
    return (this.#watchdog.timeoutSeconds ?? timeoutSeconds) * 1000 + lastPetMs + 1000;
  }

  #status(): KeeperStatus {
    const { armed, expiring, since, override } = this.#state;
    const { identity, nowayout } = this.#watchdog.facts();
    const { timeoutSeconds, isHeld, unfitness, petAtMs } = this.#watchdog;
    const error = this.#error ?? unfitness?.message;
    const { leaseMaxAgeMilliseconds: leaseMaxAgeMs } = this.#parts.config;
    const livesByLease = armed && !expiring && !this.#hasFreshProof() && this.#isLeaseFresh();
    return {
      ok: true,
      // The state file is unreadable: assume that an earlier keeper armed the watchdog and that it is still counting.
      armed: armed || this.#unreadable !== undefined,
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
      ...(timeoutSeconds === undefined ? {} : { timeoutSeconds }),
      ...(nowayout === undefined ? {} : { nowayout }),
      ...(this.#proofAtMs === undefined ? {} : { proofAgeMs: this.#ageMs(this.#proofAtMs) }),
      ...(petAtMs === undefined ? {} : { petAgeMs: this.#ageMs(petAtMs) }),
      ...(error === undefined ? {} : { error }),
    };
  }

  #noPet(why: string | undefined): void {
    if (this.#isPettable()) this.#complain(`not petting: ${why}`);
    else if (!this.#state.armed) this.#error = this.#unreadable ?? why;
  }

  #orComplain(work: () => void): void {
    try {
      work();
    } catch (error) {
      this.#complain(words(error));
    }
  }

  /** Logs every failure at first, then one every ten seconds, so that the log does not stall the keeper. */
  #complain(text: string): void {
    this.#error = text;
    const now = this.#parts.nowMs();
    if (this.#logged?.text === text && now - this.#logged.atMs < REPEAT_LOG_MS) return;
    this.#logged = { text, atMs: now };
    this.#parts.log.error(text);
  }
}

function words(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
