import type { ReplicationJobSpec } from "../../../crds/index.ts";
import {
  type Ability,
  isNeeded,
  isOwnerId,
  isUserId,
  type JobId,
  neededBy,
  type OtherNodes,
  type SendStep,
  type Snapshot,
  type SnapshotRef,
  type VolumeState,
  volumeName,
} from "../../storage/drivers/index.ts";
import { keptByGrid } from "./grid.ts";

/**
 * How to bring a target's copy of a volume up to date. Planning uses only the snapshot lists of both sides: no I/O, no
 * clock. Snapshots are identified by id and ordered by creation on each side, never by name or time.
 */
export type VolumePlan =
  | {
      readonly kind: "full";
      /**
       * Intermediate snapshots to send before the new one, oldest first. They include other nodes' bases, so that the
       * target can send incrementally to those nodes after a failover.
       */
      readonly via: readonly Snapshot[];
      /** The first snapshot of `via` is included only to resume its interrupted stream, and may be skipped. */
      readonly resumes?: true;
    }
  | {
      readonly kind: "incremental";
      /** The newest snapshot that both sides have, as listed on the source. */
      readonly base: Snapshot;
      readonly via: readonly Snapshot[];
      readonly resumes?: true;
      /**
       * What to do with the target's data after the base.
       * - `RollBack`: discard it, because the source has it too.
       * - `Keep`: keep it as a recovery point, because the guest lacks it, as after a failover to an older copy.
       * - `KeepIfWritten`: there may be none. Try the stream, and create a recovery point if the storage refuses it.
       */
      readonly beyond: Beyond;
    }
  | { readonly kind: "conflict"; readonly reason: ConflictReason; readonly message: string };

type Beyond = "Nothing" | "RollBack" | "Keep" | "KeepIfWritten";

export type ConflictReason =
  /** The source has no such volume. */
  | "DataMissing"
  /** The source is encrypted, but the data would be sent unencrypted. */
  | "EncryptedSource"
  /** The source has snapshots that Quorate did not take, and `spec.existingSnapshots` is `Refuse`. */
  | "ExistingSnapshots"
  /** The target has an unrelated volume of the same name. */
  | "NameTaken"
  /** Both sides have the volume, but no common snapshot. */
  | "NoCommonBase"
  /** Both sides have snapshots after the common base. */
  | "Diverged"
  /** Only the target has snapshots after the common base, so the source is older. */
  | "TargetNewer"
  /** The target's volume is not a copy, and was written to after the common base. */
  | "TargetModified";

/** How many of a job's snapshots to keep on each side, including the base: at least 1. */
export interface Retention {
  readonly source: number;
  readonly target: number;
  /** Retention grids such as `24x1h|7x1d`, which keep snapshots in addition to the counts. */
  readonly sourceGrid?: string | undefined;
  readonly targetGrid?: string | undefined;
}

export type ExistingSnapshots = NonNullable<ReplicationJobSpec["existingSnapshots"]>;

const ALL: OtherNodes = { counts: () => true };

/**
 * Plans the transfer of one volume. Called before the run takes its own snapshot.
 * @param carried earlier snapshots that the target should also receive, oldest first
 */
export function planVolume(
  source: VolumeState,
  target: VolumeState,
  others: OtherNodes = ALL,
  existing: ExistingSnapshots = "Skip",
  carried: readonly Snapshot[] = alwaysSent(source, others),
): VolumePlan {
  const conflict = (reason: ConflictReason, sentence: string): VolumePlan => ({
    kind: "conflict",
    reason,
    message: `${volumeName(source.id)}: ${sentence}\n${bothSides(source, target)}`,
  });

  if (!source.exists) return conflict("DataMissing", "the volume is not on the source");
  if (source.encrypted === true && !bothCan("Raw", source, target)) {
    const message = `${volumeName(source.id)}: its dataset is encrypted (property encryption), and would be sent and kept decrypted, which is not done. To send it encrypted, give the storage a keyFile; both pools must have the feature encryption, and the volume and its copy must each be their own encryption root (zfs change-key). Or leave the volume out of replication (spec.volumes[].replicate: false)`;
    return { kind: "conflict", reason: "EncryptedSource", message };
  }
  if (!target.exists && existing === "Refuse" && source.versions.some(({ job }) => job === undefined))
    return conflict(
      "ExistingSnapshots",
      "it has snapshots that no job made; set spec.existingSnapshots to Send or Skip",
    );
  // A first copy may take several runs. It is complete when the target has a snapshot of the copy's own job.
  const isFirst =
    !target.exists || (target.replicaOf !== undefined && snapshotsOfJob(target, target.replicaOf).length === 0);
  const wanted = isFirst && existing === "Send" ? inOrder(source.versions) : [...carried];
  if (!target.exists) return { kind: "full", ...withResumed(wanted, source, target) };
  if (target.versions.length === 0) {
    return conflict(
      "NameTaken",
      "the target has a volume of this name without any snapshot; rename or remove it there",
    );
  }
  const base = baseOf(source, target);
  if (base === undefined) {
    return conflict(
      "NoCommonBase",
      "the two sides have no common snapshot; to keep the target's copy aside and send everything again, name the target in spec.setAsideOnNodeName",
    );
  }

  const newerOnSource = source.versions.filter(({ order }) => order > base.order);
  const beyond = beyondBase(source, target, base);
  if (beyond === "Unknown") {
    const own = newerOnSource.length > 0;
    return own
      ? conflict("Diverged", `the two sides have diverged since ${base.name}; decide which one to keep`)
      : conflict(
          "TargetNewer",
          `the target is newer than the source, which ends at ${base.name}; is it the wrong direction?`,
        );
  }
  if (beyond === "Nothing" && isWritten(target)) {
    return conflict("TargetModified", `${target.writtenBytes} bytes were written to the target after ${base.name}`);
  }
  const via = wanted.filter(({ order }) => order > base.order);
  return { kind: "incremental", base, ...withResumed(via, source, target, base), beyond };
}

/** Snapshots that every copy gets, oldest first: other nodes' bases, and complete user, backup and mirror snapshots. */
function alwaysSent(source: VolumeState, others: OtherNodes): Snapshot[] {
  const owned = source.versions.filter(({ job, holds }) => isOwnerId(job) && holds > 0);
  return inOrder([...new Set([...neededBy(source, others), ...owned])]);
}

/**
 * Picks the incremental base: the target's newest snapshot that the source has too, or has a bookmark of. A snapshot is
 * preferred to its bookmark.
 */
function baseOf({ versions, cursors = [] }: VolumeState, target: VolumeState): Snapshot | undefined {
  return newestCommon([...cursors, ...versions], target.versions);
}

/** Prepends the snapshot of the target's interrupted stream to `via`, unless an older one must arrive first. */
function withResumed(
  via: Snapshot[],
  source: VolumeState,
  { partial }: VolumeState,
  base?: Snapshot,
): { via: Snapshot[]; resumes?: true } {
  const cut = source.versions.find(({ id, job }) => id === partial?.to && job !== undefined);
  if (cut === undefined || partial?.from !== base?.id || (base !== undefined && cut.order <= base.order))
    return { via };
  return via.every(({ order }) => order > cut.order) ? { via: [cut, ...via], resumes: true } : { via };
}

export function bothCan(ability: Ability, ...sides: readonly VolumeState[]): boolean {
  return sides.every(({ abilities }) => abilities?.includes(ability));
}

/**
 * The streams that bring the target from the base to `newest`, the run's own snapshot. Each stream builds on the
 * previous one, so the target has a complete snapshot after each.
 */
export function stepsOf(
  plan: Exclude<VolumePlan, { kind: "conflict" }>,
  newest: Snapshot,
  source: VolumeState,
  target: VolumeState,
): SendStep[] {
  const form = source.encrypted
    ? "Raw"
    : (["Compressed", "LargeBlocks"] as const).find((ability) => bothCan(ability, source, target));
  // Rolling a copy back discards its partially received stream.
  const stays = plan.kind === "full" || plan.beyond === "Nothing" || plan.beyond === "KeepIfWritten";
  const partial = stays && bothCan("Resume", source, target) ? target.partial : undefined;
  const base = plan.kind === "incremental" ? plan.base : undefined;
  const ends = [...plan.via, newest];
  return ends.map((to, index) => {
    const from = index === 0 ? base : ends[index - 1];
    return {
      to,
      ...(from === undefined ? {} : { from }),
      ...(form === undefined ? {} : { form }),
      ...(index === 0 && partial?.to === to.id && partial.from === from?.id ? { resumeToken: partial.token } : {}),
      ...(to.job === undefined ? { isForeign: true } : {}),
    };
  });
}

/** Decides what to do with the target's data after the base. `Unknown` is unexplained data, which fails the run. */
function beyondBase(source: VolumeState, target: VolumeState, base: Snapshot): Beyond | "Unknown" {
  const newer = after(target.versions, base);
  const isOwn = target.replicaOf === undefined;
  // The guest took over the source's copy at or after the base, so the target's later data is an abandoned history.
  const hasEnded = source.tookOverAt !== undefined && source.tookOverAt >= base.order;
  if (isOwn) {
    // Other software created the target's volume, and no Quorate guest ever used it.
    const isForeign =
      source.guest !== undefined && target.guest === undefined && target.versions.every(({ job }) => job === undefined);
    if (!hasEnded || isForeign) return newer.length === 0 ? "Nothing" : "Unknown";
    // The guest used the target's disk until a failover or a planned move.
    return newer.length > 0 || isWritten(target) ? "Keep" : "KeepIfWritten";
  }
  const sent = newer.filter(({ job }) => job !== undefined);
  // No run sent anything after the base, so any change to the copy is from a user or a snapshot tool.
  if (sent.length === 0) {
    if (isWritten(target)) return newer.length === 0 && mayBeRolledBack(target) ? "KeepIfWritten" : "Keep";
    return newer.length === 0 ? "Nothing" : "KeepIfWritten";
  }
  if (hasEnded) return areSuperseded(newer, base, source, target) ? "RollBack" : "Keep";
  // An epoch has one primary, so this site sent these snapshots, and pruned them while another peer host received.
  const { epoch } = base.stamp ?? {};
  if (epoch !== undefined && isOwnerId(target.replicaOf) && sent.every(({ stamp }) => stamp?.epoch === epoch))
    return "Keep";
  // A complete run ends with a snapshot of its own job. Snapshots of other jobs alone mean an interrupted run.
  if (sent.some(({ job }) => job === target.replicaOf)) return "Unknown";
  return sent.length < newer.length || isWritten(target) ? "Keep" : "RollBack";
}

/**
 * Whether the copy's newer snapshots were taken during a live migration that brought all their data to the source.
 * Always false for a mirror's standby copy.
 */
function areSuperseded(newer: readonly Snapshot[], base: Snapshot, { stamp }: VolumeState, copy: VolumeState): boolean {
  if (stamp?.continues === undefined || isOwnerId(copy.replicaOf) || isWritten(copy)) return false;
  // After a restore of etcd, a start on another node may have had the same run number.
  if (base.stamp?.run !== stamp.continues) return false;
  return newer.every((one) => one.job !== undefined && !isUserId(one.job) && one.stamp?.run === stamp.continues);
}

/** Whether to create a recovery point and retry, rather than fail, if the target refuses a stream as modified. */
export function mayCreateRecoveryPoint({ beyond }: { readonly beyond: Beyond }, target: VolumeState): boolean {
  return beyond === "KeepIfWritten" || (beyond === "Nothing" && target.replicaOf !== undefined);
}

/**
 * Whether the written bytes could be a mere artifact of a rollback: ZFS reports one written block after rolling back to
 * a snapshot of a running guest. Only a receive can distinguish the two, as a modified target refuses it.
 */
export function mayBeRolledBack({ writtenBytes = 0 }: VolumeState): boolean {
  return writtenBytes <= 32 * 1024;
}

function isWritten({ writtenBytes = 0 }: VolumeState): boolean {
  return writtenBytes > 0;
}

/**
 * The snapshots that failed runs of this job left on the source: taken on this node, missing on the target, and beyond
 * the retention. Remove them before the next snapshot, so that repeated failures do not fill the pool, but only if the
 * plan has no conflict. Retention applies because, if the target's copy is gone, they may be from successful runs.
 */
export function leftovers(
  job: JobId,
  source: VolumeState,
  target: VolumeState,
  retention: Retention,
  others: OtherNodes = ALL,
): SnapshotRef[] {
  const base = baseOf(source, target);
  if (base === undefined && target.exists) return [];
  const newer = inOrder(source.versions).filter(({ order }) => base === undefined || order > base.order);
  const own = newer.filter((snapshot) => snapshot.job === job && !isTakenOver(snapshot, source));
  // The base counts as one of the retained snapshots.
  const spared = Math.max(1, retention.source) - (base === undefined ? 0 : 1);
  const inGrid = keptByGrid(snapshotsOfJob(source, job), retention.sourceGrid);
  return own
    .slice(0, Math.max(0, own.length - spared))
    .filter((snapshot) => !inGrid.has(snapshot) && !isNeeded(snapshot, source, others))
    .map(ref);
}

/** Whether the snapshot was already here when the guest took over this copy, and so is not from a failed run. */
function isTakenOver({ order }: Snapshot, { tookOverAt }: VolumeState): boolean {
  return tookOverAt !== undefined && order <= tookOverAt;
}

/**
 * Lists the snapshots to remove after a successful, recorded run. Always kept: the newest common snapshot, everything
 * newer, users' snapshots, other nodes' bases, and on the source the snapshots of other existing jobs. The target loses
 * another job's snapshot once the source lacks it. Snapshots that the source received while it was the target stay
 * until the new target has as many as its retention requires.
 * @param jobs the guest's jobs; if unknown, no snapshot of another job is removed
 * @param deleted the snapshot names of deleted GuestSnapshots, which a target that was unreachable may still have
 */
export function planCleanup(
  job: JobId,
  source: VolumeState,
  target: VolumeState,
  retention: Retention,
  others: OtherNodes = ALL,
  jobs?: readonly JobId[],
  deleted: readonly string[] = [],
): { source: SnapshotRef[]; target: SnapshotRef[] } {
  const base = newestCommon(source.versions, target.versions);
  if (base === undefined) return { source: [], target: [] };
  const onSource = new Set(source.versions.map((snapshot) => snapshot.id));
  const own = (snapshot: Snapshot) => snapshot.job === job;
  const orphan = (snapshot: Snapshot) =>
    isAnotherJobs(snapshot, job) && !isOwnerId(snapshot.job) && jobs?.includes(snapshot.job ?? "") === false;
  const stale = (snapshot: Snapshot) =>
    (!isUserId(snapshot.job) || deleted.includes(snapshot.name)) &&
    (jobs !== undefined || isOwnerId(snapshot.job)) &&
    isAnotherJobs(snapshot, job) &&
    !onSource.has(snapshot.id);
  const olderOnSource = before(source.versions, base);
  const olderOnTarget = before(target.versions, base);
  const inGrid = keptByGrids(job, source, target, retention);
  // The target's record of other nodes' bases dates from the start of this run, so apply the source's too.
  const bases = new Set(neededBy(source, others).map(({ id }) => id));
  const removed = (volume: VolumeState, ...old: readonly Snapshot[][]) =>
    old
      .flat()
      .filter((snapshot) => !inGrid.has(snapshot) && !bases.has(snapshot.id) && !isNeeded(snapshot, volume, others))
      .map(ref);
  const takenOver = olderOnSource.filter((snapshot) => own(snapshot) && isTakenOver(snapshot, source));
  // The base is on the target as well.
  const stillNeeded = retention.target - olderOnTarget.filter(own).length;
  const onlyHere = takenOver.filter(({ id }) => !target.versions.some((there) => there.id === id));
  const recoveryPoints = new Set(onlyHere.slice(beyond(onlyHere, stillNeeded).length));
  return {
    source: removed(
      source,
      beyond(olderOnSource.filter(own), retention.source).filter((snapshot) => !recoveryPoints.has(snapshot)),
      olderOnSource.filter(orphan),
    ),
    target: removed(
      target,
      beyond(olderOnTarget.filter(own), retention.target),
      olderOnTarget.filter((snapshot) => stale(snapshot) || orphan(snapshot)),
    ),
  };
}

/**
 * Like `planCleanup`, for a mirror. The sites share only the mirror's snapshots. Both sites therefore also keep each
 * one that is the newest on some other node of either site: it becomes the base after a failover to that node.
 * @param target its `newestOn` fields name the other nodes of the standby site
 */
export function planMirrorCleanup(
  job: JobId,
  source: VolumeState,
  target: VolumeState,
  retention: Retention,
  others: OtherNodes,
): ReturnType<typeof planCleanup> {
  const bases = (side: VolumeState, other: VolumeState, ends: readonly Snapshot[]) =>
    ends.map((end) => newestCommon([...before(side.versions, end), end], other.versions)?.id);
  const marked = target.versions.filter(({ newestOn = [] }) => newestOn.length > 0);
  const kept = new Set([...bases(source, target, neededBy(source, others)), ...bases(target, source, marked)]);
  const own = new Set([...snapshotsOfJob(source, job), ...snapshotsOfJob(target, job)].map(({ id }) => id));
  const goes = ({ id }: SnapshotRef) => own.has(id) && !kept.has(id);
  const old = planCleanup(job, source, target, retention, others);
  return { source: old.source.filter(goes), target: old.target.filter(goes) };
}

/**
 * The snapshots that the retention grids keep on both sides. After a job reverses its direction, the older history is
 * on the wrong side and cannot be sent, so it stays there for as long as its grid would have kept it.
 */
function keptByGrids(
  job: JobId,
  source: VolumeState,
  target: VolumeState,
  { sourceGrid, targetGrid }: Retention,
): ReadonlySet<Snapshot> {
  const [here, there] = [snapshotsOfJob(source, job), snapshotsOfJob(target, job)];
  const kept = (own: Snapshot[], other: Snapshot[], grid: string | undefined) => [
    ...keptByGrid(own, grid),
    ...keptByGrid(
      [...own, ...other].sort((a, b) => a.createdAt - b.createdAt),
      grid,
    ),
  ];
  return new Set([...kept(here, there, sourceGrid), ...kept(there, here, targetGrid)]);
}

function snapshotsOfJob({ versions }: VolumeState, job: JobId): Snapshot[] {
  return inOrder(versions).filter((snapshot) => snapshot.job === job);
}

/**
 * The newest snapshot that all of a guest's volumes have, which is the state that a failover starts from. An
 * interrupted run can leave some volumes newer (`ahead`), and a guest must never start from such a mixture. Snapshots
 * of the same name were taken at the same moment, whichever job sent them.
 */
export function newestCompleteSet(
  volumes: readonly VolumeState[],
): { name: string; createdAt: number; ahead: VolumeState[] } | undefined {
  const [first, ...others] = volumes;
  const complete = first?.versions.findLast(
    (snapshot) =>
      snapshot.job !== undefined && others.every((other) => other.versions.some(({ name }) => name === snapshot.name)),
  );
  if (complete === undefined) return undefined;
  const ahead = volumes.filter((volume) => volume.versions.at(-1)?.name !== complete.name || isWritten(volume));
  return { name: complete.name, createdAt: complete.createdAt, ahead };
}

/** The highest epoch of a mirror that these volumes record; 0 without one. */
export function epochOn(volumes: readonly VolumeState[]): number {
  return volumes.flatMap(({ versions }) => versions).reduce((most, { stamp }) => Math.max(most, stamp?.epoch ?? 0), 0);
}

/** The newest snapshot that both lists contain. Returns the source's entry. */
export function newestCommon(source: readonly Snapshot[], target: readonly Snapshot[]): Snapshot | undefined {
  const onTarget = new Set(target.map((snapshot) => snapshot.id));
  return inOrder(source).findLast((snapshot) => onTarget.has(snapshot.id));
}

function after(snapshots: readonly Snapshot[], base: Snapshot): Snapshot[] {
  const here = snapshots.find((snapshot) => snapshot.id === base.id);
  return here === undefined ? [] : inOrder(snapshots).filter((snapshot) => snapshot.order > here.order);
}

function before(snapshots: readonly Snapshot[], base: Snapshot): Snapshot[] {
  const here = snapshots.find((snapshot) => snapshot.id === base.id);
  return here === undefined ? [] : inOrder(snapshots).filter((snapshot) => snapshot.order < here.order);
}

function inOrder(snapshots: readonly Snapshot[]): Snapshot[] {
  return snapshots.toSorted((a, b) => a.order - b.order);
}

/** The snapshots that exceed a retention of `keep`: all but the newest `keep - 1`, because the base counts as one. */
function beyond(older: readonly Snapshot[], keep: number): Snapshot[] {
  return older.slice(0, Math.max(0, older.length - Math.max(0, keep - 1)));
}

function isAnotherJobs(snapshot: Snapshot, job: JobId): boolean {
  return snapshot.job !== undefined && snapshot.job !== job;
}

function ref({ name, id }: Snapshot): SnapshotRef {
  return { name, id };
}

const SHOWN = 10;

function bothSides(source: VolumeState, target: VolumeState): string {
  const list = (side: string, { exists, versions }: VolumeState) => {
    const shown = inOrder(versions).slice(-SHOWN);
    const lines = shown.map(({ name, id, order }) => `  ${name} id=${id} order=${order}`);
    const hidden = versions.length - shown.length;
    return [
      `${side}${exists ? "" : " (no such volume)"}:`,
      ...(hidden > 0 ? [`  ... ${hidden} older`] : []),
      ...lines,
    ].join("\n");
  };
  return `${list("source", source)}\n${list("target", target)}`;
}
