import { createHash } from "node:crypto";
import {
  currentRun,
  findCondition,
  GUESTS,
  type Guest,
  type ReplicationJob,
  type SyncRecord,
  syncInForce,
  syncJobOf,
  whyNotSynchronous,
} from "../../../crds/index.ts";
import { classify, QuorateError } from "../../../lib/errors.ts";
import { type GuestLock, patchStatus } from "../../runtime/index.ts";
import { targetOf } from "../jobs/index.ts";
import type { SourceStatus } from "./mechanics/index.ts";
import { type SyncMechanics, type SyncParts, syncVolumes } from "./parts.ts";
import { hasOwnDisks, lockForRun, sendRun } from "./runs.ts";
import { type Action, awaitsVolume, hasMajorityContact, type Leave, type SourceView, sourceStep } from "./step.ts";

/** The delay before rejoining, so that operations that poll for their lock, or take none, can run. */
const PAUSE_MS = 5_000;
/** Each failure stalls the guest, so a target that keeps failing is joined only this often. */
const LONG_PAUSE_MS = 30_000;
/** If the copies of a new volume take longer, the guest joins without it. */
const HOT_PLUG_MS = 15_000;
const QUICK_JOINS = 6;
const QUICK_LEAVES = 3;
const CAUGHT_UP_MS = 5_000;
const STATE_EVERY_MS = 2_000;
const LOCK = { operation: "Synchronous" } as const;

/** A session, as this agent has observed it. */
interface ObservedSession {
  readonly id: string;
  readonly since: number;
  failedAt?: number | undefined;
  isWarned?: boolean;
}

interface Run {
  readonly beganAt: number;
  endedAt?: number;
  succeeded?: boolean;
}

/** Executes `sourceStep` for one guest. Its memory only affects timing. Times are the clock's elapsedMs. */
export class Source {
  readonly #parts: SyncParts;
  readonly #mechanics: SyncMechanics;
  readonly #name: string;
  #lock: GuestLock | undefined;
  #seen: ObservedSession | undefined;
  #failedAt = -Infinity;
  #joinAt = -Infinity;
  /** Consecutive failures since the target's agent became ready. */
  #failedJoins = 0;
  #joining: { readonly job: ReplicationJob; readonly outdated: AbortController } | undefined;
  /** Sessions ended for other operations since the Guest's spec last changed. */
  #leaves: { readonly generation?: number | undefined; readonly count: number; readonly at: number } = {
    count: 0,
    at: -Infinity,
  };
  #run: Run | undefined;
  #state: { checkedAt: number; sent?: string } = { checkedAt: -Infinity };

  constructor(parts: SyncParts, mechanics: SyncMechanics, name: string) {
    this.#parts = parts;
    this.#mechanics = mechanics;
    this.#name = name;
  }

  /** Calls must not overlap, and `session` must have been observed after the previous call. */
  async reconcile(session: SourceStatus | undefined, isHeld: boolean, signal: AbortSignal): Promise<void> {
    const { caches, clock, guests } = this.#parts;
    this.#note(session);
    const cached = this.#view(caches.guest(this.#name), session, isHeld);
    if (cached.guest && awaitsVolume(cached.guest) && clock.elapsedMs() - this.#leaves.at < HOT_PLUG_MS)
      this.#joinAt = clock.elapsedMs() + PAUSE_MS;
    if (!this.#reaches(cached.job) || session?.state === "Joined") this.#failedJoins = 0;
    const { type } = sourceStep(cached);
    if (this.#seen && cached.running !== false && !cached.hasMajority) this.#warnOfWait(this.#seen);
    if (type === "Wait") return this.#followState(cached, signal);
    if (type === "Replicate") return this.#execute({ type }, cached, signal);
    // The end of the process also breaks the session, and must not be taken for a failure of the target.
    if (session?.state === "Broken") await guests.observe();
    const view = this.#view(await this.#read(), session, isHeld);
    await this.#execute(sourceStep(view), view, signal);
  }

  /** Aborts a running join if its job was removed or replaced, or its `onTargetFailure` has changed. */
  applyJob(): void {
    const { job, outdated } = this.#joining ?? {};
    const now = job && syncJobOf(this.#name, this.#parts.caches.jobs());
    if (now?.metadata.uid !== job?.metadata.uid || now?.spec.onTargetFailure !== job?.spec.onTargetFailure)
      outdated?.abort(new QuorateError("Aborted", "the job has changed"));
  }

  #warnOfWait(seen: ObservedSession): void {
    const { clock, corosync, log } = this.#parts;
    if (seen.isWarned || clock.elapsedMs() - (seen.failedAt ?? Infinity) < PAUSE_MS) return;
    seen.isWarned = true;
    log.warn(
      { guest: this.#name, quorum: corosync.quorum },
      "its synchronous target has failed; writes wait for a majority",
    );
  }

  #unlock(): void {
    this.#lock?.release();
    this.#lock = undefined;
  }

  #note(session: SourceStatus | undefined): void {
    const now = this.#parts.clock.elapsedMs();
    if (session?.id !== this.#seen?.id) this.#seen = session && { id: session.id, since: now };
    if (this.#seen === undefined) {
      this.#unlock();
      return;
    }
    this.#seen.failedAt = session?.state === "Joined" ? undefined : (this.#seen.failedAt ?? now);
    this.#lock ??= this.#parts.locks.tryAcquire(this.#name, LOCK);
  }

  #view(guest: Guest | undefined, session: SourceStatus | undefined, isHeld: boolean): SourceView {
    const { node, caches, clock, corosync, guests, locks } = this.#parts;
    const now = clock.elapsedMs();
    const asked = guest && whyNotSynchronous(guest) === undefined ? syncJobOf(this.#name, caches.jobs()) : undefined;
    const job = asked && targetOf(asked) !== node ? asked : undefined;
    const { since = now, failedAt = -Infinity } = this.#seen ?? {};
    const { beganAt = -Infinity, endedAt = -Infinity, succeeded = false } = this.#run ?? {};
    const [isReached, isStarting] = [this.#reaches(job), locks.isHeld(this.#name, "Start")];
    const aborted = this.#lock?.signal.aborted ? classify(this.#lock.signal.reason).message : undefined;
    // A restarted agent holds Activation until it has loaded the mirrors. A real one never overlaps a session.
    const busy = session && locks.isHeld(this.#name, "Activation") ? undefined : locks.whyBusy(this.#name, LOCK);
    const changeMs = caches.cluster()?.status?.timings?.membershipChange?.milliseconds ?? Infinity;
    return {
      node,
      guest,
      job,
      session,
      isHeld,
      disks: guest?.status?.vmid && session ? syncVolumes(this.#parts, guest).disks.map(({ volume }) => volume) : [],
      sessionAgeMs: now - since,
      running: session?.hasEnded ? false : guests.running(this.#name),
      conflict: aborted ?? busy,
      keepsLeaving: this.#leavesFor(guest) >= QUICK_LEAVES,
      hasMajority:
        corosync.quorate() &&
        hasMajorityContact(corosync.quorum, now - (corosync.quorumAgeMs ?? 0) - failedAt, changeMs),
      isCaughtUp: succeeded && beganAt >= failedAt && now - endedAt < CAUGHT_UP_MS,
      mayJoin: isReached && now >= this.#joinAt && !isStarting,
      isTargetDown: (!isReached || this.#failedJoins > 1) && !isStarting,
    };
  }

  #leavesFor(guest: Guest | undefined): number {
    return this.#leaves.generation === guest?.metadata.generation ? this.#leaves.count : 0;
  }

  #reaches(job: ReplicationJob | undefined): boolean {
    return job !== undefined && findCondition(this.#parts.caches.node(targetOf(job)), "AgentReady")?.status === "True";
  }

  async #execute(action: Action, view: SourceView, signal: AbortSignal): Promise<void> {
    const { guest, job, session } = view;
    const cause = action.type === "Leave" ? action.reason : action.type;
    if (guest && ["OtherOperation", "Inactive", "Clear"].includes(cause)) await this.#requireDisks(guest, session);
    if (cause === "OtherOperation")
      this.#leaves = {
        generation: guest?.metadata.generation,
        count: this.#leavesFor(guest) + 1,
        at: this.#parts.clock.elapsedMs(),
      };
    if (action.type === "Leave") return this.#leave(guest, session?.id, action);
    if (action.type === "Resume") return this.#mechanics.source.release(this.#name);
    if (guest === undefined) return;
    if (action.type === "Clear") return this.#record(guest, null);
    if (action.type === "RecordInSync") return this.#record(guest, { state: "InSync" });
    if (job === undefined) return;
    if (action.type === "Hold") return this.#hold(guest, job);
    if (action.type === "Join") return this.#join(guest, job, signal);
    if (action.type !== "Replicate") return;
    // An operation that waits for the lock would block the run. The mechanics refuse what a session cannot survive.
    if (view.conflict !== undefined) this.#unlock();
    void this.#replicate(guest, job, signal);
  }

  /**
   * Throws if the local disks are unreadable, since the clones are then the only current data. A waiting operation gets
   * its lock, and fails.
   */
  async #requireDisks(guest: Guest, session: SourceStatus | undefined): Promise<void> {
    if (syncInForce(guest)?.state !== "InSync") return;
    if (await hasOwnDisks(this.#parts, guest, session && Object.keys(session.sizes))) return;
    this.#unlock();
    throw new QuorateError("DataMissing", "its disks cannot be read here, so its copy stays on record as in sync");
  }

  /** The only place where a joined guest continues alone. @param guest from a quorum read */
  async #leave(guest: Guest | undefined, id: string | undefined, { reason, message, hold }: Leave): Promise<void> {
    const { node, clock } = this.#parts;
    const { nodeName, lastNodeName, synchronous } = guest?.status ?? {};
    if (guest && nodeName === node && lastNodeName === node && synchronous && synchronous.state !== "OutOfSync")
      await this.#record(guest, { state: "OutOfSync", reason, message: message.slice(0, 1024) });
    else if (id !== undefined && syncInForce(guest)?.id === id) return;
    if (id !== undefined) await this.#mechanics.source.leave({ guest: this.#name, id }, { hold: hold === true });
    this.#unlock();
    const now = clock.elapsedMs();
    const hasFailed = reason === "TargetFailed";
    const keepsFailing = hasFailed ? now - this.#failedAt < 2 * LONG_PAUSE_MS : this.#failedJoins > QUICK_JOINS;
    const pauseMs = keepsFailing ? LONG_PAUSE_MS : PAUSE_MS;
    if (hasFailed) this.#failedAt = now;
    this.#joinAt = hold || reason === "Renewing" || reason === "Interrupted" ? now : now + pauseMs;
  }

  async #hold(guest: Guest, job: ReplicationJob): Promise<void> {
    using lock = this.#parts.locks.tryAcquire(this.#name, LOCK);
    if (lock === undefined || (await this.#isUnsupported(guest))) return;
    await this.#mechanics.source.hold(this.#name);
    this.#run = undefined;
    this.#parts.log.warn({ guest: this.#name }, `paused until its copy on ${targetOf(job)} is in sync`);
  }

  /** Whether the guest cannot replicate synchronously. If so, writes the reason to its status. */
  async #isUnsupported(guest: Guest): Promise<boolean> {
    const { node, clock } = this.#parts;
    const message = await this.#mechanics.source.whyUnsupported(this.#name);
    if (message === undefined) return false;
    this.#joinAt = clock.elapsedMs() + LONG_PAUSE_MS;
    await this.#record(guest, { state: "OutOfSync", sourceNodeName: node, reason: "NotSupported", message });
    return true;
  }

  async #join(guest: Guest, job: ReplicationJob, stopping: AbortSignal): Promise<void> {
    const { node, clock, locks } = this.#parts;
    const { source, ask } = this.#mechanics;
    if (await this.#isUnsupported(guest)) return;
    this.#lock = locks.tryAcquire(this.#name, LOCK);
    if (this.#lock === undefined) return;
    this.#joining = { job, outdated: new AbortController() };
    const signal = AbortSignal.any([stopping, this.#lock.signal, this.#joining.outdated.signal]);
    const unique = `${await this.#parts.host.bootId()} ${clock.elapsedMs()} ${guest.metadata.uid}`;
    const id = createHash("sha256").update(unique).digest("hex").slice(0, 16);
    const run = { run: currentRun(guest) ?? 0, reservedRun: guest.status?.reservedRun ?? 0 };
    await this.#record(guest, { state: "Joining", id, sourceNodeName: node, targetNodeName: targetOf(job), ...run });
    try {
      // No other run may replace the snapshot before it is cloned.
      using turn = await lockForRun(this.#parts, job, signal);
      const replicate = () => sendRun(this.#parts, guest, job, turn.signal);
      const prepare = () => ask(guest, targetOf(job), id, signal).finally(turn.release);
      const { disks } = syncVolumes(this.#parts, guest);
      await source.join({ guest: this.#name, id }, { disks, replicate, prepare, signal });
    } catch (error) {
      const reason = signal.aborted ? "OtherOperation" : "JoinFailed";
      if (!signal.aborted) this.#failedJoins++;
      // InSync was never sent for this session, so the guest need not wait for the API server.
      await source.leave({ guest: this.#name, id });
      await this.#leave(await this.#read(), undefined, { type: "Leave", reason, message: classify(error).message });
    }
  }

  /** UEFI variables and TPM state reach the target only by a run. */
  async #followState({ guest, job, session }: SourceView, signal: AbortSignal): Promise<void> {
    const now = this.#parts.clock.elapsedMs();
    if (!guest || !job || session?.state !== "Joined" || now - this.#state.checkedAt < STATE_EVERY_MS) return;
    this.#state.checkedAt = now;
    if (syncVolumes(this.#parts, guest).others.length === 0) return;
    const fingerprint = await this.#mechanics.source.stateFingerprint(this.#name, guest.metadata.uid);
    if (fingerprint === this.#state.sent) return;
    void this.#replicate(guest, job, signal).then((succeeded) => {
      if (succeeded) this.#state.sent = fingerprint;
    });
  }

  /** Never throws. Do not await it: a failure of the target must be noticed meanwhile. @returns whether it succeeded */
  async #replicate(guest: Guest, job: ReplicationJob, signal: AbortSignal): Promise<boolean> {
    const { clock, log } = this.#parts;
    if (this.#run && clock.elapsedMs() - (this.#run.endedAt ?? Infinity) < PAUSE_MS) return false;
    const run: Run = { beganAt: clock.elapsedMs() };
    this.#run = run;
    try {
      using turn = await lockForRun(this.#parts, job, signal);
      await sendRun(this.#parts, guest, job, turn.signal);
      run.succeeded = true;
    } catch (error) {
      log.warn({ guest: this.#name }, `not replicated: ${classify(error).message}`);
    }
    run.endedAt = clock.elapsedMs();
    return run.succeeded === true;
  }

  #read(): Promise<Guest | undefined> {
    return this.#parts.client.get(GUESTS, { namespace: this.#parts.namespace, name: this.#name });
  }

  /** A compare-and-swap. After a failure, the next step decides on a new read. */
  async #record(guest: Guest, change: SyncRecord | null): Promise<void> {
    const synchronous = change && { reason: null, message: null, ...change };
    await patchStatus(this.#parts, GUESTS, guest, { synchronous }, guest.metadata);
    this.#parts.log.info({ guest: this.#name, ...change }, "synchronous replication has changed its state");
  }
}
