import { isDeepStrictEqual } from "node:util";
import { type Guest, volumeMoves } from "../../../crds/index.ts";
import { classify, QuorateError } from "../../../lib/errors.ts";
import { ApiError, TaskRunner } from "../../../lib/kube/index.ts";
import type { Collaborators, ContextOf } from "../../context.ts";
import { guestDefinition } from "../../guests/drivers/index.ts";
import type { GuestLock } from "../../runtime/index.ts";
import { runsHere } from "../owner/index.ts";
import { Attempt } from "./attempt.ts";
import { Journals } from "./journal.ts";
import { obstacleTo, obstacleToRuns, waiting } from "./obstacles.ts";
import { type MoveParts, storageInStatus } from "./parts.ts";
import { checkedSources, liveMoves } from "./preflight.ts";
import type { Obstacle } from "./reports.ts";
import { decide, finish } from "./settle.ts";
import { sweep, sweepFingerprint } from "./sweep.ts";
import { viewOf } from "./view.ts";

const MOVE = { operation: "VolumeMove" } as const;
/** The backoff after a move fails while copying. It is long, as each try may block the guest's snapshots for hours. */
const AFTER_COPY = { baseMs: 20_000, maxMs: 3_600_000 };
const OTHERWISE = { baseMs: 2_000, maxMs: 30_000 };
/** Failures that are retried soon, as API errors are: they occur before any copying, or have an external cause. */
const CHEAP = ["Waiting", "Aborted", "WrongNode", "NoSpace", "SnapshotsInTheWay", "Mirrored", "StorageMissing"];

/** Schedules the moves of guests' volumes between storages on this node, and removes the disks that they leave. */
export class VolumeMoves {
  readonly #parts: MoveParts;
  readonly #journals: Journals;
  readonly #moves: TaskRunner;
  readonly #settles: TaskRunner;
  readonly #sweeps: TaskRunner;
  readonly #attempts = new Map<string, Attempt>();
  #begun: Promise<void> | undefined;

  constructor(context: ContextOf<MoveParts>, collaborators: Collaborators<MoveParts>) {
    const { host, namespace, node, clock, caches, locks, log } = context;
    const onEnd = (guest: string, { error, abort }: { error?: Error; abort: AbortController }) => {
      if (error !== undefined && !abort.signal.aborted) log.warn({ guest }, `storage move: ${error.message}`);
      locks.refresh();
    };
    const backoff = (error: QuorateError) =>
      error instanceof ApiError || CHEAP.includes(error.reason) ? OTHERWISE : AFTER_COPY;
    this.#parts = { ...context, ...collaborators };
    this.#journals = new Journals(host, namespace);
    const onMoveEnd: typeof onEnd = (guest, task) => {
      // Allow another attempt even if this one threw no error: a storage move is silently rolled back if QEMU exits
      // right after switching disks. TaskRunner reruns a successful task only after `cancel`.
      if (task.error === undefined) void this.#moves.cancel(guest);
      onEnd(guest, task);
    };
    this.#moves = new TaskRunner({ name: "volume-moves", clock, backoff, onEnd: onMoveEnd });
    this.#settles = new TaskRunner({ name: "volume-move-ends", clock, backoff: () => OTHERWISE, onEnd });
    this.#sweeps = new TaskRunner({ name: "volume-sweeps", clock, onEnd });
    locks.addState((name) => {
      const [guest, damage] = [caches.guest(name), this.#journals.damaged.get(name)];
      return guest?.status?.nodeName === node && (damage || this.#isUnfinished(guest))
        ? { operation: "UnfinishedSwitch", name: damage && `(${damage.message})` }
        : undefined;
    });
  }

  /** At the agent's start, resumes machines that an interrupted storage move left paused. It needs no API server. */
  begin(): Promise<void> {
    this.#begun ??= this.#journals.load().then(async () => {
      // Resolve each interrupted move to its old or new disks. Failures are ignored here, because `tick` retries them.
      await Promise.allSettled(this.#journals.guests().map((name) => this.#decide(name)));
    });
    return this.#begun;
  }

  /** Starts, cancels and cleans up this node's storage moves. Called about once a second. */
  async tick(mayAct: boolean, signal: AbortSignal): Promise<void> {
    const { node, caches, guests, locks, moveReports } = this.#parts;
    for (const [name, damage] of [...this.#journals.damaged]) {
      moveReports.obstacle(name, damage);
      await this.#journals.read(name);
      locks.refresh();
    }
    for (const name of this.#journals.guests()) this.#settleLater(name);
    this.#cancelObsolete();
    if (!mayAct || !caches.isAdopted() || !caches.readable) {
      // Without quorum or the API server, this node's guests may fail over. Cancel storage moves to shared storage, or
      // a guest's new node could repeat the move, and write to the same file.
      for (const [name, attempt] of this.#attempts) if (attempt.hasSharedTarget) this.#cancel(name);
      return;
    }
    for (const guest of caches.guests()) {
      if (guest.status?.nodeName === node) await this.#reconcile(guests.latest(guest), signal);
      this.#sweepIfDue(guest);
    }
  }

  /** Cancels the moves of guests that have left this node, and the sweeps of deleted guests. */
  #cancelObsolete(): void {
    const { node, caches } = this.#parts;
    for (const name of this.#moves.keys()) if (caches.guest(name)?.status?.nodeName !== node) this.#cancel(name);
    for (const name of this.#sweeps.keys()) if (caches.guest(name) === undefined) void this.#sweeps.cancel(name);
  }

  #sweepIfDue(guest: Guest): void {
    const { name } = guest.metadata;
    const fingerprint = this.#isBusy(name) ? undefined : sweepFingerprint(this.#parts, guest);
    if (fingerprint !== undefined && this.#sweeps.isDue(name, fingerprint))
      this.#sweeps.start(name, fingerprint, () => sweep(this.#parts, guest));
  }

  /** Waits for all storage moves and their cleanups to end. Call it after aborting the signal given to `tick`. */
  async idle(): Promise<void> {
    await Promise.all([this.#moves.idle(), this.#settles.idle(), this.#sweeps.idle()]);
  }

  async #reconcile(guest: Guest, signal: AbortSignal): Promise<void> {
    const { guests, locks, guestRecords, moveReports } = this.#parts;
    const { name, generation } = guest.metadata;
    const moves = volumeMoves(guest);
    if (moves.length === 0) return this.#cancel(name);
    const view = viewOf(this.#parts, guest);
    const attempt = this.#attempts.get(name);
    if (attempt !== undefined) {
      const isWanted = attempt.moves.every((move) => moves.some((other) => isDeepStrictEqual(move, other)));
      if (!isWanted || obstacleTo(attempt.moves, view) !== undefined) this.#cancel(name);
      return;
    }
    const isRunning = guests.running(name);
    const isKnown =
      isRunning !== "unknown" && isDeepStrictEqual(moves, volumeMoves(await guestRecords.complete(guest, isRunning)));
    if (!isKnown || this.#isBusy(name)) return;
    const fingerprint = JSON.stringify([moves, generation, isRunning]);
    // Do not wait for synchronous replication to release the guest's lock: it does so only once the move requests it.
    const busy = locks.isHeld(name, "Synchronous") ? undefined : locks.whyBusy(name, MOVE);
    const obstacle =
      obstacleTo(moves, view) ?? obstacleToRuns(view) ?? (busy === undefined ? undefined : waiting(busy));
    // A retry shows the last failure until it begins to copy.
    moveReports.obstacle(name, obstacle ?? this.#lastFailure(name, fingerprint));
    if (obstacle === undefined && this.#moves.isDue(name, fingerprint))
      this.#moves.start(name, fingerprint, (stop) => this.#move(guest, AbortSignal.any([signal, stop])));
  }

  #lastFailure(name: string, fingerprint: string): Obstacle | undefined {
    const task = this.#moves.get(name);
    const error = task?.fingerprint === fingerprint ? task.error : undefined;
    return error?.reason === "Aborted" ? waiting(error.message) : error;
  }

  async #move(guest: Guest, signal: AbortSignal): Promise<void> {
    const { drivers, locks, moveReports, namespace } = this.#parts;
    const { name } = guest.metadata;
    // Requesting the lock ends a synchronous session, which a move that is going to be refused must not do.
    if (locks.isHeld(name, "Synchronous") && this.#parts.guests.running(name) === true) {
      const definition = guestDefinition(guest, namespace);
      const sizes = (await drivers.switcher(definition)?.volumes(definition)) ?? new Map();
      await checkedSources(this.#parts, viewOf(this.#parts, guest), liveMoves(guest, sizes), sizes);
    }
    using lock: GuestLock = await locks.acquire(name, MOVE, signal);
    try {
      const attempt = new Attempt(this.#parts, this.#journals, guest, lock);
      this.#attempts.set(name, attempt);
      await attempt.run();
    } catch (error) {
      if (lock.signal.aborted) throw classify(lock.signal.reason);
      const hadMirrors = this.#journals.get(name)?.mirrorId !== undefined;
      const hasEnded = hadMirrors && !(await runsHere(drivers, guestDefinition(guest, namespace)).catch(() => true));
      throw hasEnded ? new QuorateError("Aborted", "the machine has stopped") : error;
    } finally {
      this.#attempts.delete(name);
      // Determine whether the guest has switched to the new disks, and finish the move if so. Leave other cases and
      // errors to `#settleLater`, which deletes disks without the guest's lock, and so delays no guest start.
      const journal = await this.#decide(name).catch(() => undefined);
      if (journal?.phase === "Recorded") await finish(this.#parts, this.#journals, journal).catch(() => undefined);
      moveReports.ended(name);
    }
  }

  #settleLater(name: string): void {
    const { guests, locks, moveReports } = this.#parts;
    const journal = this.#journals.get(name);
    const isWaiting = this.#settles.get(name)?.error !== undefined && !this.#settles.isDue(name, "");
    if (journal === undefined || isWaiting || this.#moves.isRunning(name) || this.#settles.isRunning(name)) return;
    // Take the guest's lock only if QEMU block mirrors must be cancelled, because a live migration uses the same job
    // names. Other cleanup must also work after the guest has left this node, when the lock is never granted.
    const needsLock = journal.phase === "Copying" && journal.mirrorId !== undefined && guests.running(name) !== false;
    const lock = needsLock ? locks.tryAcquire(name, MOVE) : undefined;
    if (needsLock && lock === undefined) return;
    this.#settles.start(name, "", async () => {
      try {
        const decided = await decide(this.#parts, this.#journals, journal).finally(() => lock?.release());
        await finish(this.#parts, this.#journals, decided);
      } catch (error) {
        moveReports.obstacle(name, classify(error));
        throw error;
      }
    });
  }

  async #decide(name: string) {
    const journal = this.#journals.get(name);
    return journal && decide(this.#parts, this.#journals, journal);
  }

  /**
   * Whether a storage move blocks other operations on the guest: either its switch to the new disks has begun, or
   * another node has completed the same move, so that a start here would use this node's half-copied disk.
   */
  #isUnfinished(guest: Guest): boolean {
    const { name } = guest.metadata;
    const { phase = "Copying", pairs = [] } = this.#journals.get(name) ?? {};
    const isNamed = pairs.some(({ to }) => storageInStatus(guest, to.volume) === to.storage);
    return phase !== "Copying" || (isNamed && this.#parts.guests.running(name) !== true);
  }

  #isBusy(name: string): boolean {
    const hasJournal = this.#journals.get(name) !== undefined || this.#journals.damaged.has(name);
    return hasJournal || this.#moves.isRunning(name) || this.#sweeps.isRunning(name);
  }

  #cancel(name: string): void {
    void this.#moves.cancel(name);
    this.#parts.moveReports.obstacle(name, undefined);
  }
}
