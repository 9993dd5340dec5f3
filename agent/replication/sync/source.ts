import { createHash } from "node:crypto";
import {
  type Cluster,
  currentRun,
  findCondition,
  type Guest,
  pausesWithoutTarget,
  type ReplicationJob,
  syncInForce,
  syncJobOf,
  whyNotSynchronous,
} from "../../../crds/index.ts";
import { classify, QuorateError } from "../../../lib/errors.ts";
import type { SyncExport } from "../../peer/index.ts";
import type { GuestLock } from "../../runtime/index.ts";
import { targetOf } from "../jobs/index.ts";
import { BackgroundRuns } from "./background-runs.ts";
import type { SourceStatus } from "./mechanics/index.ts";
import { type SyncMechanics, type SyncParts, syncVolumes } from "./parts.ts";
import { readGuest, recordPause, writeRecord } from "./record.ts";
import { hasOwnDisks, lockForRun, sendRun, stampSession } from "./runs.ts";
import { type Action, awaitsVolume, hasMajorityContact, type Leave, type SourceView, sourceStep } from "./step.ts";
import { StorageChecks } from "./storage-checks.ts";

/** The delay before synchronous replication restarts, in which other operations can take the guest's lock. */
const PAUSE_MS = 5_000;
/** The delay before reconnecting to a synchronous target that keeps failing, since each failure stalls the guest. */
const LONG_PAUSE_MS = 30_000;
/** The longest time that synchronous replication stays off so that a new volume can be hot-plugged. */
const HOT_PLUG_MS = 15_000;
const QUICK_JOINS = 6;
const QUICK_LEAVES = 3;
const LOCK = { operation: "Synchronous" } as const;

/** A guest's current connection to its synchronous target, with the times when it was first seen and when it failed. */
interface ObservedSession {
  readonly id: string;
  readonly since: number;
  failedAt?: number | undefined;
  isWarned?: boolean;
  readonly storages: StorageChecks;
}

/**
 * Starts, monitors and ends the synchronous replication of one guest that runs on this node. An agent restart may
 * safely lose this object's fields: they affect only when a step is taken or retried.
 */
export class Source {
  readonly #parts: SyncParts;
  readonly #mechanics: SyncMechanics;
  readonly #name: string;
  readonly #runs: BackgroundRuns;
  #lock: GuestLock | undefined;
  #seen: ObservedSession | undefined;
  #failedAt = -Infinity;
  #joinAt = -Infinity;
  /** Consecutive failures to start synchronous replication since the target's agent became ready. */
  #failedJoins = 0;
  #joining: { readonly job: ReplicationJob; readonly outdated: AbortController } | undefined;
  /** How often other operations have interrupted synchronous replication since the Guest's spec last changed. */
  #leaves: { readonly generation?: number | undefined; readonly count: number; readonly at: number };
  /** Whether the disks' stamps may name a session as open. */
  mayBeStamped = true;
  #checkedRun: number | undefined;
  #pauseWrite: Promise<void> | undefined;
  #stampAt = -Infinity;
  /** The last Guest and Cluster that defined the disks, which need their stamp even if those are deleted. */
  #guest: Guest | undefined;
  #cluster: Cluster | undefined;

  constructor(parts: SyncParts, mechanics: SyncMechanics, name: string) {
    this.#parts = parts;
    this.#mechanics = mechanics;
    this.#name = name;
    // The previous agent may just have left for a hot-plug, which would abort a join.
    this.#leaves = { count: 0, at: parts.clock.elapsedMs() };
    this.#runs = new BackgroundRuns(parts, mechanics.source);
  }

  /**
   * Takes the next action for the guest's synchronous replication. Calls must not overlap.
   * @param session the state of the connection to the target, read after the previous call ended
   * @param isHeld whether the guest is paused to wait for its target
   */
  async reconcile(session: SourceStatus | undefined, isHeld: boolean, signal: AbortSignal): Promise<void> {
    const { caches, clock, guests } = this.#parts;
    this.#note(session);
    const cached = this.#view(caches.guest(this.#name), session, isHeld);
    if (cached.guest?.status?.volumes?.length) this.#guest = cached.guest;
    this.#cluster = caches.cluster() ?? this.#cluster;
    if (cached.guest && awaitsVolume(cached.guest) && clock.elapsedMs() - this.#leaves.at < HOT_PLUG_MS)
      this.#joinAt = clock.elapsedMs() + PAUSE_MS;
    if (!this.#reaches(cached.job) || session?.state === "Joined") this.#failedJoins = 0;
    this.#recordPause(cached);
    const { type } = sourceStep(cached);
    if (this.#seen && cached.running !== false && !cached.hasMajority) this.#warnOfWait(this.#seen);
    if (session === undefined) await this.#stampEnd();
    if (type === "Wait") {
      await this.#checkSupport(cached);
      this.#seen?.storages.follow(cached, signal);
      return this.#runs.followState(cached, signal);
    }
    if (type === "Replicate") return this.#execute({ type }, cached, signal);
    // The remaining steps need the API server, and their writes would conflict with this one.
    await this.#pauseWrite;
    // Refresh the guest's state: QEMU's exit also breaks replication, and must not count as a failure of the target.
    if (session?.state === "Broken") await guests.observe();
    const view = this.#view(await readGuest(this.#parts, this.#name), session, isHeld);
    const action = sourceStep(view);
    // No session may begin before `Pause` is on record.
    if (action.type === "Join" && view.pauses && !view.guest?.status?.pausesWithoutTarget)
      return recordPause(this.#parts, view);
    await this.#execute(action, view, signal);
  }

  /** Aborts the synchronous target's catch-up if the ReplicationJob is gone, or its `onTargetFailure` has changed. */
  applyJob(): void {
    const { job, outdated } = this.#joining ?? {};
    const now = job && syncJobOf(this.#name, this.#parts.caches.jobs());
    if (now?.metadata.uid !== job?.metadata.uid || now?.spec.onTargetFailure !== job?.spec.onTargetFailure)
      outdated?.abort(new QuorateError("Aborted", "the job has changed"));
  }

  /** Writes in the background, because some steps must work without the API server. `reconcile` retries a failure. */
  #recordPause(view: SourceView): void {
    this.#pauseWrite ??= recordPause(this.#parts, view)
      .catch((error) =>
        this.#parts.log.debug({ guest: this.#name }, `Pause is not recorded: ${classify(error).message}`),
      )
      .finally(() => {
        this.#pauseWrite = undefined;
      });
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

  #lockForSession(): GuestLock | undefined {
    const { corosync, locks } = this.#parts;
    return locks.tryAcquire(this.#name, { ...LOCK, lacksQuorum: () => !corosync.quorate() });
  }

  #unlock(): void {
    this.#lock?.release();
    this.#lock = undefined;
  }

  #note(session: SourceStatus | undefined): void {
    const now = this.#parts.clock.elapsedMs();
    if (session?.id !== this.#seen?.id)
      this.#seen = session && {
        id: session.id,
        since: now,
        storages: new StorageChecks(this.#parts, this.#mechanics, session.id),
      };
    if (this.#seen === undefined) {
      this.#unlock();
      return;
    }
    this.mayBeStamped = true;
    this.#seen.failedAt = session?.state === "Joined" ? undefined : (this.#seen.failedAt ?? now);
    this.#lock ??= this.#lockForSession();
  }

  #view(guest: Guest | undefined, session: SourceStatus | undefined, isHeld: boolean): SourceView {
    const { node, caches, clock, corosync, guests, locks } = this.#parts;
    const now = clock.elapsedMs();
    const asked = guest && whyNotSynchronous(guest) === undefined ? syncJobOf(this.#name, caches.jobs()) : undefined;
    const job = asked && targetOf(asked) !== node ? asked : undefined;
    const { since = now, failedAt = -Infinity } = this.#seen ?? {};
    const [isReached, isStarting] = [this.#reaches(job), locks.isHeld(this.#name, "Start")];
    const changeMs = caches.cluster()?.status?.timings?.membershipChange?.milliseconds ?? Infinity;
    return {
      node,
      guest,
      job,
      session,
      isHeld,
      isDemoted: locks.isHeld(this.#name, "Demotion", "Activation", "Standby"),
      pauses: pausesWithoutTarget(guest ?? this.#name, caches.jobs(), caches.cluster()),
      disks: guest?.status?.vmid && session ? syncVolumes(this.#parts, guest).disks.map(({ volume }) => volume) : [],
      sessionAgeMs: now - since,
      isOvergrown: this.#seen?.storages.isOvergrown === true,
      running: session?.hasEnded ? false : guests.running(this.#name),
      conflict: this.#conflict(session),
      keepsLeaving: this.#leavesFor(guest) >= QUICK_LEAVES,
      hasMajority:
        corosync.quorate() &&
        hasMajorityContact(corosync.quorum, now - (corosync.quorumAgeMs ?? 0) - failedAt, changeMs),
      isCaughtUp: this.#runs.isCaughtUp(failedAt),
      mayJoin: isReached && now >= this.#joinAt && !isStarting,
      isTargetDown: (!isReached || this.#failedJoins > 0) && !isStarting,
    };
  }

  #conflict(session: SourceStatus | undefined): string | undefined {
    const { locks } = this.#parts;
    if (this.#lock?.signal.aborted) return classify(this.#lock.signal.reason).message;
    // An agent restart must not end synchronous replication. So ignore the lock for mirror promotions (`Activation`),
    // which every mirrored guest appears to hold until the agent has loaded the GuestMirrors.
    return session && locks.isHeld(this.#name, "Activation") ? undefined : locks.whyBusy(this.#name, LOCK);
  }

  #leavesFor(guest: Guest | undefined): number {
    return this.#leaves.generation === guest?.metadata.generation ? this.#leaves.count : 0;
  }

  #reaches(job: ReplicationJob | undefined): boolean {
    const { caches } = this.#parts;
    // The links and storages are unknown until a recreated Cluster is adopted.
    if (job === undefined || caches.cluster() === undefined) return false;
    return findCondition(caches.node(targetOf(job)), "AgentReady")?.status === "True";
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
    if (action.type === "Resume") return this.#resume(guest);
    if (guest === undefined) return;
    if (action.type === "Clear") return writeRecord(this.#parts, guest, null);
    if (action.type === "RecordInSync") return this.#recordInSync(guest, view.pauses, signal);
    if (job === undefined) return;
    if (action.type === "Hold") return this.#hold(guest, job);
    if (action.type === "Join") return this.#join(guest, job, view.isHeld, signal);
    if (action.type !== "Replicate") return;
    // If another operation waits for the guest's lock, release it, or the replication run would queue behind that
    // operation forever. The guest's driver still refuses changes that would break synchronous replication.
    if (view.conflict !== undefined) this.#unlock();
    void this.#runs.send(guest, job, signal, session?.state !== "Joined");
  }

  async #resume(guest: Guest | undefined): Promise<void> {
    const record = guest?.status?.synchronous;
    if (guest && record?.pausedAfterId) await writeRecord(this.#parts, guest, { ...record, pausedAfterId: null });
    await this.#mechanics.source.release(this.#name);
  }

  /** Records InSync once the target has stored that its clones are complete, so that it never discards them. */
  async #recordInSync(guest: Guest, hold: boolean, signal: AbortSignal): Promise<void> {
    const seen = this.#seen;
    if (seen === undefined) return;
    try {
      await seen.storages.begin(guest, signal);
    } catch (error) {
      signal.throwIfAborted();
      return this.#leave(guest, seen.id, {
        type: "Leave",
        reason: "JoinFailed",
        message: classify(error).message,
        hold,
      });
    }
    await writeRecord(this.#parts, guest, {
      state: "InSync",
      lastInSyncId: seen.id,
      pausedAfterId: null,
      message: seen.storages.warning ?? null,
    });
  }

  /** Stamps the end of a session. Until that succeeds, later snapshots rank below the clones, so `reconcile` retries. */
  async #stampEnd(abandoned?: string): Promise<void> {
    const { clock, log } = this.#parts;
    const [guest, cluster] = [this.#guest, this.#cluster];
    if (!this.mayBeStamped || !guest || !cluster || clock.elapsedMs() < this.#stampAt) return;
    try {
      await stampSession(this.#parts, { guest, cluster }, undefined, abandoned);
      this.mayBeStamped = false;
    } catch (error) {
      this.#stampAt = clock.elapsedMs() + PAUSE_MS;
      log.warn({ guest: this.#name }, `the end of its session is not stamped: ${classify(error).message}`);
    }
  }

  /**
   * Keeps a synchronous copy InSync when it has the only current data, by throwing if the local disks are unreadable.
   * Releases the guest's lock first, so that an operation that waits for it fails instead of hanging.
   */
  async #requireDisks(guest: Guest, session: SourceStatus | undefined): Promise<void> {
    if (syncInForce(guest)?.state !== "InSync") return;
    if (await hasOwnDisks(this.#parts, guest, session && Object.keys(session.sizes))) return;
    this.#unlock();
    throw new QuorateError("DataMissing", "its disks cannot be read here, so its copy stays on record as in sync");
  }

  /**
   * Sets `Guest.status.synchronous` to OutOfSync, and only then stops sending the guest's writes to the target node.
   * `guest` must be freshly read from the API server.
   */
  async #leave(guest: Guest | undefined, id: string | undefined, { reason, message, hold }: Leave): Promise<void> {
    const { node, clock } = this.#parts;
    const { nodeName, lastNodeName, synchronous } = guest?.status ?? {};
    const paused = hold && id && synchronous?.state === "InSync" && synchronous.id === id && { pausedAfterId: id };
    if (guest && nodeName === node && lastNodeName === node && synchronous && synchronous.state !== "OutOfSync")
      await writeRecord(this.#parts, guest, { state: "OutOfSync", reason, message: message.slice(0, 1024), ...paused });
    else if (id !== undefined && syncInForce(guest)?.id === id) return;
    if (id !== undefined) await this.#mechanics.source.leave({ guest: this.#name, id }, { hold: hold === true });
    await this.#stampEnd();
    this.#unlock();
    const now = clock.elapsedMs();
    const hasFailed = reason === "TargetFailed";
    const keepsFailing = hasFailed ? now - this.#failedAt < 2 * LONG_PAUSE_MS : this.#failedJoins > QUICK_JOINS;
    const pauseMs = keepsFailing ? LONG_PAUSE_MS : PAUSE_MS;
    if (hasFailed) this.#failedAt = now;
    this.#joinAt = (hold && hasFailed) || reason === "Renewing" || reason === "Interrupted" ? now : now + pauseMs;
  }

  async #hold(guest: Guest, job: ReplicationJob): Promise<void> {
    using lock = this.#parts.locks.tryAcquire(this.#name, LOCK);
    if (lock === undefined || (await this.#isUnsupported(guest))) return;
    await this.#mechanics.source.hold(this.#name);
    this.#parts.log.warn({ guest: this.#name }, `paused until its copy on ${targetOf(job)} is in sync`);
  }

  /** A guest that starts paused must not wait for a target that its QEMU could never join. */
  async #checkSupport({ node, guest, session, isHeld, isTargetDown }: SourceView): Promise<void> {
    if (guest?.status?.nodeName !== node || session || !isHeld || !isTargetDown) return;
    if (this.#checkedRun !== currentRun(guest)) await this.#isUnsupported(guest);
    this.#checkedRun = currentRun(guest);
  }

  /** Whether the guest cannot replicate synchronously. If so, writes the reason to its status. */
  async #isUnsupported(guest: Guest): Promise<boolean> {
    const { node, clock } = this.#parts;
    const message = await this.#mechanics.source.whyUnsupported(this.#name);
    if (message === undefined) return false;
    this.#joinAt = clock.elapsedMs() + LONG_PAUSE_MS;
    await writeRecord(this.#parts, guest, {
      state: "OutOfSync",
      sourceNodeName: node,
      run: currentRun(guest) ?? null,
      pausedAfterId: null,
      reason: "NotSupported",
      message,
    });
    return true;
  }

  async #join(guest: Guest, job: ReplicationJob, wasHeld: boolean, stopping: AbortSignal): Promise<void> {
    const { node, clock } = this.#parts;
    const { source, ask } = this.#mechanics;
    if (await this.#isUnsupported(guest)) return;
    this.#lock = this.#lockForSession();
    if (this.#lock === undefined) return;
    const displaced = this.#lock.signal;
    this.#joining = { job, outdated: new AbortController() };
    const holds = job.spec.onTargetFailure === "Pause";
    // Other operations wait for the join of a paused guest, or they could keep it paused.
    const signal = AbortSignal.any([stopping, this.#joining.outdated.signal, ...(holds ? [] : [displaced])]);
    if (holds && !wasHeld) await source.hold(this.#name);
    const unique = `${await this.#parts.host.bootId()} ${clock.elapsedMs()} ${guest.metadata.uid}`;
    const id = createHash("sha256").update(unique).digest("hex").slice(0, 16);
    const run = { run: currentRun(guest) ?? 0, reservedRun: guest.status?.reservedRun ?? 0 };
    const paused = !(wasHeld && guest.status?.synchronous?.run === run.run) && { pausedAfterId: null };
    await writeRecord(this.#parts, guest, {
      state: "Joining",
      id,
      sourceNodeName: node,
      targetNodeName: targetOf(job),
      ...run,
      ...paused,
    });
    try {
      this.mayBeStamped = true;
      await stampSession(this.#parts, { guest }, id);
      // Block other replication runs until the target has cloned the snapshot sent below, which they could prune.
      // An operation that this waits for may itself wait for the join to end.
      using turn = await lockForRun(this.#parts, job, signal, displaced);
      const replicate = () => sendRun(this.#parts, guest, job, turn.signal, holds);
      const request = { guest: this.#name, id, attached: await source.attachedVolumes(this.#name) };
      // `source.join` validates the response.
      const prepare = () => ask(guest, targetOf(job), request, signal).finally(turn.release) as Promise<SyncExport>;
      const { disks } = syncVolumes(this.#parts, guest);
      await source.join({ guest: this.#name, id }, { disks, replicate, prepare, signal });
    } catch (error) {
      const reason = signal.aborted || error === displaced.reason ? "OtherOperation" : "JoinFailed";
      if (reason === "JoinFailed") this.#failedJoins++;
      // Disconnect the target before updating the Guest's status. Its copy was never InSync, so no failover can use it.
      await source.leave({ guest: this.#name, id });
      await this.#stampEnd(id);
      await this.#leave(await readGuest(this.#parts, this.#name), undefined, {
        type: "Leave",
        reason,
        message: classify(error).message,
      });
    }
  }
}
