import type { Clock } from "../../../lib/clock.ts";
import { classify, QuorateError } from "../../../lib/errors.ts";
import { deletedSets } from "../../protection/snapshots/index.ts";
import {
  BaseTracker,
  type CopyMark,
  type GuestVolume,
  isInterim,
  type OtherNodes,
  type ReplicationStorage,
  type SendStep,
  type Snapshot,
  type SnapshotRef,
  type Stamp,
  seemsDuplicated,
  type VolumeState,
  volumeName,
  withoutInterim,
} from "../../storage/drivers/index.ts";
import { leftovers, planCleanup, planMirrorCleanup, type Retention } from "./cleanup-plan.ts";
import { bothCan, mayCreateRecoveryPoint, stepsOf, type VolumePlan } from "./planner.ts";
import { ProgressMeter } from "./progress.ts";
import type { ReplicationParts, ReplicationRequest, ReplicationSuccess } from "./request.ts";
import type { RunLog } from "./run-log.ts";
import type { SnapshotMutex } from "./snapshot-mutex.ts";

/** Data that all volumes of a replication run share. */
export interface RunContext {
  readonly request: ReplicationRequest;
  readonly parts: ReplicationParts;
  readonly log: RunLog;
  readonly clock: Clock;
  readonly others: OtherNodes;
  readonly retention: Retention;
  readonly signal: AbortSignal | undefined;
  readonly snapshotMutex: SnapshotMutex;
}

interface PlannedVolume {
  readonly ref: GuestVolume;
  readonly storage: ReplicationStorage;
  /** The volume's state on this node when the transfer was planned, before the new snapshot. */
  readonly source: VolumeState;
  readonly target: VolumeState;
  readonly plan: Exclude<VolumePlan, { kind: "conflict" }>;
}

/** The errors with which a storage refuses an incremental stream because the copy has data after the base. */
const HAS_MORE: readonly string[] = ["TargetModified", "Diverged"];
/** If resuming an interrupted stream fails for one of these reasons, sending it from the beginning may still work. */
const NOT_RESUMED: readonly string[] = ["StreamRefused", "StreamBroken", "CommandFailed", "StorageFailed"];

/** Replicates one volume within a replication run. The public methods are called in the order of their definition. */
export class VolumeRun {
  readonly ref: GuestVolume;
  readonly storage: ReplicationStorage;
  readonly plan: PlannedVolume["plan"];
  readonly #context: RunContext;
  readonly #planned: PlannedVolume;
  readonly #baseTracker: BaseTracker;
  readonly #base: Snapshot | undefined;
  #made: { readonly newest: Snapshot; readonly now: VolumeState; readonly steps: readonly SendStep[] } | undefined;

  constructor(context: RunContext, planned: PlannedVolume) {
    this.#context = context;
    this.#planned = planned;
    this.ref = planned.ref;
    this.storage = planned.storage;
    this.plan = planned.plan;
    this.#base = planned.plan.kind === "incremental" ? planned.plan.base : undefined;
    const { job, source, target } = context.request;
    this.#baseTracker = new BaseTracker({
      storage: planned.storage,
      volume: planned.ref,
      job,
      source,
      target,
      others: context.others,
    });
  }

  /** The names of the volume's snapshots and bookmarks on both sides. */
  get names(): string[] {
    const { source, target } = this.#planned;
    return [...source.versions, ...(source.cursors ?? []), ...target.versions].map(({ name }) => name);
  }

  /** Protects the incremental base from deletion, and removes the snapshots of earlier failed replication runs. */
  async prepare(): Promise<void> {
    const { request, retention, others, snapshotMutex } = this.#context;
    const { source, target } = this.#planned;
    const base = this.#base;
    this.#log(
      `sending ${base === undefined ? "the whole volume" : `the changes since ${base.name}`} to ${request.target}`,
    );
    const isHeld = base?.job === request.job && base.holds > 0;
    if (base !== undefined && !base.isCursor && !isHeld) await this.#baseTracker.holdBase(base.name);
    const left = snapshotMutex.unused(leftovers(request.job, source, target, retention, others, request.lastSent));
    if (left.length === 0) return;
    this.#log(`removing ${namesOf(left)}, which never arrived`);
    await this.#discard(source, left);
  }

  /**
   * Protects the newly taken snapshot `name` from deletion, and computes the streams to send.
   * @param now the volume's current state on the source
   * @param whole the name of the newest snapshot that all the guest's volumes have on the target
   */
  async made(now: VolumeState | undefined, name: string, whole: string | undefined): Promise<void> {
    const newest = now?.versions.find((snapshot) => snapshot.name === name);
    if (now === undefined || newest === undefined)
      throw new QuorateError("SnapshotGone", `${volumeName(this.ref)}@${name} was removed before it was sent`);
    const steps = stepsOf(this.plan, newest, now, this.#planned.target);
    this.#made = { newest, now, steps };
    await this.#baseTracker.holdBase(name);
    if (this.#recordsBase) await this.#baseTracker.begins(now, this.#base, steps, whole);
  }

  /** Sends the streams that bring the target up to the newly taken snapshot. */
  async send(steps = this.#begun().steps): Promise<Sent> {
    const { request, parts, clock } = this.#context;
    const { newest, now } = this.#begun();
    const meter = new ProgressMeter(this.ref.volume, clock, bytesAfter(this.#base, now), parts.onProgress);
    let bytes = 0;
    for (const [i, step] of steps.entries()) {
      const marks = step.to === newest && this.#recordsBase ? this.#baseTracker.marksFor(now, newest) : undefined;
      const stream = (how: SendStep) => this.#stream(how, marks, meter);
      // Put a ZFS hold on a snapshot that Quorate did not take: once sent, it may be the only incremental base.
      if (step.isForeign) await this.#baseTracker.holdBase(step.to.name);
      const sent = await (i === 0 ? this.#sendFirst(step, stream) : stream(step));
      if (sent === "Skipped") return this.send(withoutFirst(steps));
      bytes += sent;
      const before = steps[i - 1];
      if (before?.isForeign) await this.storage.release(this.ref, request.job, [before.to.name]);
    }
    await this.#completeCopy(steps);
    const { kind } = this.plan;
    const via = steps.slice(0, -1).map(({ to }) => to);
    this.#log(`${bytes} bytes sent${via.length === 0 ? "" : `, ${namesOf(via)} with it`}${this.#doneWithout()}`);
    return { volume: this.ref.volume, kind, id: newest.id, bytes, createdAt: newest.createdAt };
  }

  /** The stamp that a snapshot gets on the target. Mirrors have their own rule for complete sets. */
  #stampFor({ id }: SnapshotRef): Stamp | undefined {
    const { plan, target } = this.#planned;
    const { newest, now } = this.#begun();
    const { stamp } = now.versions.find((snapshot) => snapshot.id === id) ?? {};
    // A resumed stream completes the transfer of an earlier run.
    const resumesRun = plan.resumes && plan.via[0]?.job === this.#context.request.job;
    const isFirst = !resumesRun && (plan.kind === "full" || isInterim(target.versions));
    const precedesEnd = isFirst && id !== newest.id && newest.stamp?.epoch === undefined;
    return stamp && (precedesEnd ? { ...stamp, interim: true } : withoutInterim(stamp));
  }

  /** Makes the copy's interim snapshots usable, because a later rollback can leave it at one of them. */
  async #completeCopy(steps: readonly SendStep[]): Promise<void> {
    const { request, parts } = this.#context;
    const stamps = [
      ...this.#planned.target.versions.map(({ stamp }) => stamp),
      ...steps.map(({ to }) => this.#stampFor(to)),
    ];
    if (!stamps.some((stamp) => stamp?.interim)) return;
    const [copy] = await parts.target.describe([this.ref]);
    await completeCopy(parts.target, request.job, this.ref, copy?.versions ?? []);
  }

  /** Sends a volume's first stream. Resumes an interrupted receive, or rolls back a copy that has diverged. */
  async #sendFirst(step: SendStep, stream: (step: SendStep) => Promise<number>): Promise<number | "Skipped"> {
    const { request } = this.#context;
    const { target, plan } = this.#planned;
    const { resumeToken, ...fromScratch } = step;
    const hasKeptNothing = await this.#rollBack();
    if (resumeToken !== undefined) this.#log(`resuming ${step.to.name}`);
    else if (target.partial !== undefined)
      this.#log(`the partial stream on ${request.target} is obsolete, and is discarded`);
    const first = this.#pastForeignSnapshots(step);
    try {
      return await stream(first);
    } catch (error) {
      const { reason } = classify(error);
      if (reason === "NoCommonBase" && request.settings?.setAsideOnNodeName === request.target) await this.#setAside();
      const mayKeep = plan.kind === "incremental" && (hasKeptNothing || mayCreateRecoveryPoint(plan, target));
      if (mayKeep && HAS_MORE.includes(reason)) await this.#rollBackWithRecoveryPoint(plan.base);
      else if ((await this.#afterFailedResume(step, error)) === "Skipped") return "Skipped";
      return stream(fromScratch);
    }
  }

  /** Logs the snapshots that others took of the copy after the base, and has empty ones removed if the job says so. */
  #pastForeignSnapshots(step: SendStep): SendStep {
    const { request } = this.#context;
    const { versions } = this.#planned.target;
    const afterBase = versions.slice(versions.findIndex(({ id }) => id === step.from?.id) + 1);
    const foreign = afterBase.filter(({ job }) => job === undefined);
    if (foreign.length === 0) return step;
    const removes = request.settings?.emptySnapshotsOfOthers === "Remove";
    this.#log(
      `somebody else made ${namesOf(foreign)} on ${request.target}${removes ? "; what is empty is removed" : ""}`,
    );
    return removes ? { ...step, removesEmpty: true } : step;
  }

  /** Rethrows `error`, unless the stream was resumed and made no progress. One that advanced is resumed by the next run. */
  async #afterFailedResume({ resumeToken, to }: SendStep, error: unknown): Promise<"Skipped" | "Restarted"> {
    const { reason, message } = classify(error);
    if (resumeToken === undefined || !NOT_RESUMED.includes(reason) || !(await this.#isStuckAt(resumeToken)))
      throw error;
    // If the snapshot is sent only to resume it, skip it: newer snapshots may be readable.
    if (this.plan.resumes) {
      this.#log(`${to.name} cannot be resumed, and is left out: ${message}`);
      return "Skipped";
    }
    this.#log(`it cannot be resumed, and starts from the beginning: ${message}`);
    return "Restarted";
  }

  /** Turns a copy that refused the incremental stream into a recovery point, and throws. A retry sends everything. */
  async #setAside(): Promise<never> {
    const { request, parts } = this.#context;
    const kept = await parts.target.setAside(request.job, this.ref);
    const message = `${volumeName(this.ref)}: ${request.target} refused the difference, and keeps its copy as ${kept}; the next run sends everything`;
    throw new QuorateError("Aborted", message);
  }

  async #isStuckAt(token: string): Promise<boolean> {
    const [now] = await this.#context.parts.target.describe([this.ref]);
    const position = (of: string) => this.storage.positionOf?.(of) ?? of;
    return now?.partial !== undefined && position(now.partial.token) === position(token);
  }

  /**
   * Rolls the copy back to the common snapshot if the plan says so, with or without a recovery point.
   * @returns true if a planned recovery point was skipped, because the later snapshots had the same content
   */
  async #rollBack(): Promise<boolean> {
    const { request, parts } = this.#context;
    const { plan, target } = this.#planned;
    if (plan.kind !== "incremental") return false;
    if (plan.beyond === "Keep")
      return (await this.#rollBackWithRecoveryPoint(plan.base, seemsDuplicated(target, plan.base))) === "";
    if (plan.beyond !== "RollBack") return false;
    this.#log(`taking the target back to ${plan.base.name}`);
    await parts.target.rollBack(request.job, this.ref, plan.base).catch((error: unknown) => {
      // `Locked`: a newer snapshot of the copy cannot be destroyed, as with a ZFS hold. Move it to a recovery point.
      if (classify(error).reason !== "Locked") throw error;
      return this.#rollBackWithRecoveryPoint(plan.base);
    });
    return false;
  }

  async #rollBackWithRecoveryPoint(base: Snapshot, unlessDuplicates = false): Promise<string> {
    const { request, parts } = this.#context;
    const kept = await parts.target.rollBackWithRecoveryPoint(request.job, this.ref, base, unlessDuplicates);
    this.#log(
      kept === ""
        ? `the snapshots after ${base.name} on ${request.target} had the same data, and are removed`
        : `the disk on ${request.target} has changed since ${base.name}, from which it continues; that data is kept there as ${kept}`,
    );
    return kept;
  }

  async #stream(step: SendStep, marks: readonly CopyMark[] | undefined, meter: ProgressMeter): Promise<number> {
    const { request, parts, signal } = this.#context;
    const { command, args } = this.storage.send(this.ref, step);
    return parts.target.receive({
      job: request.job,
      volume: this.ref,
      step,
      ...(marks === undefined ? {} : { marks }),
      stamp: this.#stampFor(step.to),
      produce: (output) => parts.host.spawn(command, args, { stdio: ["ignore", output, "pipe"] }),
      failure: (error) => this.storage.failure(error),
      onBytes: (count) => {
        meter.add(count);
        parts.onBytes?.(count);
      },
      ...(request.bytesPerSecond === undefined ? {} : { bytesPerSecond: request.bytesPerSecond }),
      ...(signal === undefined ? {} : { signal }),
    });
  }

  #doneWithout(): string {
    const { source, target } = this.#planned;
    const lacking = [
      ...(bothCan("Resume", source, target) ? [] : ["resume"]),
      ...(bothCan("Cursors", source) ? [] : ["bookmarks"]),
      ...(bothCan("Compressed", source, target) ? [] : ["compressed sends"]),
    ];
    return lacking.length === 0 ? "" : ` (these pools do not support ${lacking.join(", ")})`;
  }

  /** Checks that the target lists the snapshot that was just sent. @throws QuorateError NotVerified */
  verify(there: VolumeState | undefined): void {
    const { newest } = this.#begun();
    if (there?.versions.some(({ id }) => id === newest.id) === true) return;
    const message = `${volumeName(this.ref)} on ${this.#context.request.target} has no ${newest.name} (${newest.id}) after it was sent`;
    throw new QuorateError("NotVerified", message);
  }

  /** The snapshots to prune on source and target after a successful replication run. */
  async old(source: VolumeState, copy: VolumeState): Promise<ReturnType<typeof planCleanup>> {
    const { parts, request, retention, others } = this.#context;
    if (!this.#recordsBase) return planMirrorCleanup(request.job, source, copy, retention, others);
    const here = this.#baseTracker.afterArrival(source, this.#begun().newest);
    return planCleanup(
      request.job,
      here,
      copy,
      retention,
      others,
      request.jobs,
      await deletedSets(parts.host, this.ref.vmid),
    );
  }

  async tidyTarget(old: readonly SnapshotRef[]): Promise<void> {
    const { request, parts } = this.#context;
    if (old.length > 0) this.#stays((await parts.target.discard(request.job, this.ref, old)).kept);
  }

  /** Prunes old snapshots on the source, and keeps the one just sent available as a base for later runs. */
  async tidySource(source: VolumeState, old: readonly SnapshotRef[]): Promise<void> {
    // With `Promise.all`, one step's failure would release the guest's SnapshotMutex while the other step still runs.
    const outcomes = await Promise.allSettled([
      this.#removeOld(source, old),
      this.#baseTracker.moveCursor(source, this.#begun().newest, this.#context.request.jobs),
    ]);
    for (const outcome of outcomes) if (outcome.status === "rejected") throw outcome.reason;
  }

  async #removeOld(source: VolumeState, old: readonly SnapshotRef[]): Promise<void> {
    const { jobs } = this.#context.request;
    const { newest } = this.#begun();
    await this.#baseTracker.release(source, this.#base);
    const unused = this.#context.snapshotMutex.unused(old);
    const kept = await this.#discard(source, unused);
    this.#stays(kept);
    const gone = new Set(unused.map(({ name }) => name));
    for (const name of kept) gone.delete(name);
    const left = source.versions.filter(({ name }) => !gone.has(name));
    if (this.#recordsBase) await this.#baseTracker.arrived(left, newest);
    const ofOthers = source.versions.filter((snapshot) => snapshot.job === undefined && snapshot.holds > 0);
    await this.#baseTracker.releaseStale([...kept, ...ofOthers.map(({ name }) => name)], jobs);
  }

  /**
   * Destroys old snapshots, except any on which another job has a ZFS hold. This job keeps its own hold on those too,
   * because a job looks for holds to release only on snapshots that have more than one.
   * @returns the names of the snapshots that remain
   */
  async #discard({ versions }: VolumeState, old: readonly SnapshotRef[]): Promise<string[]> {
    const { job } = this.#context.request;
    const isShared = ({ id }: SnapshotRef) => versions.some((one) => one.id === id && one.job === job && one.holds > 1);
    const free = old.filter((one) => !isShared(one));
    const kept = free.length === 0 ? [] : (await this.storage.discard(this.ref, job, free, versions)).kept;
    return [...old.filter(isShared).map(({ name }) => name), ...kept];
  }

  /** Whether the source records the target node's incremental base in `Snapshot.newestOn`. Mirror runs do not. */
  get #recordsBase(): boolean {
    return this.#context.request.mirror === undefined;
  }

  #stays(names: readonly string[]): void {
    if (names.length > 0)
      this.#log(`${names.join(", ")} is kept: it has another hold, or a recovery point depends on it`);
  }

  #begun() {
    if (this.#made !== undefined) return this.#made;
    throw new QuorateError("InternalError", `the run has made no version of ${volumeName(this.ref)}`);
  }

  #log(sentence: string): void {
    this.#context.log.add(`${this.ref.volume}: ${sentence}`);
  }
}

/** Removes the first of a chain of send streams, and rebases the second onto the first one's incremental base. */
function withoutFirst([first, second, ...rest]: readonly SendStep[]): SendStep[] {
  if (second === undefined) return [];
  const { from: _, ...step } = second;
  return [first?.from === undefined ? step : { ...step, from: first.from }, ...rest];
}

function namesOf(snapshots: readonly Pick<Snapshot, "name">[]): string {
  return snapshots.map(({ name }) => name).join(", ");
}

/** Estimates the bytes to send, if the storage reports sizes. */
function bytesAfter(base: Snapshot | undefined, { versions, referencedBytes }: VolumeState): number | undefined {
  if (base === undefined) return referencedBytes;
  const written = versions.reduce(
    (sum, { order, writtenBytes = 0 }) => sum + (order > base.order ? writtenBytes : 0),
    0,
  );
  return written === 0 ? undefined : written;
}

type Sent = ReplicationSuccess["volumes"][number] & Pick<Snapshot, "createdAt">;

/** Removes the marks of an unfinished first transfer from a copy's snapshots. */
export async function completeCopy(
  target: ReplicationParts["target"],
  job: string,
  ref: GuestVolume,
  snapshots: readonly Snapshot[],
): Promise<void> {
  for (const snapshot of snapshots)
    if (snapshot.stamp?.interim) await target.confirm(job, ref, snapshot, withoutInterim(snapshot.stamp));
}
