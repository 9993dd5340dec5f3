import type { ReplicationJobSpec } from "../../crds/index.ts";
import {
  type Ability,
  isNeeded,
  isOwnerId,
  isUserId,
  type JobId,
  neededBy,
  type Others,
  type Step,
  type Version,
  type VersionRef,
  type VolumeState,
  volumeName,
} from "../storage/index.ts";
import { keptByGrid } from "./grid.ts";

/**
 * Plans how to bring a volume from a source to a target. It only uses the lists of versions of both sides: no I/O, no
 * clock.
 *
 * Two versions are the same if their ids are equal. Versions are ordered by their creation on one side. Names and times
 * decide nothing.
 */
export type VolumePlan =
  | {
      readonly kind: "full";
      /**
       * Bases of other nodes, oldest first. They are sent before the new version, so that the target could later send
       * differences to those nodes.
       */
      readonly via: readonly Version[];
      /** The first of `via` is there only because the target has a part of it. Nobody needs it. */
      readonly resumes?: true;
    }
  | {
      readonly kind: "incremental";
      /** The base: the newest version that both sides have, as listed on the source. */
      readonly base: Version;
      readonly via: readonly Version[];
      readonly resumes?: true;
      /**
       * What to do with data that the target has after the base. `RollBack`: the source has them too, and they are
       * removed. `Branch`: they belong to a history that ended when the guest was recovered from an older copy. They
       * are kept beside the copy. `BranchIfWritten`: the same for what may hold no data at all. The stream is tried
       * first, and the storage refuses it if there are any.
       */
      readonly beyond: Beyond;
    }
  | { readonly kind: "conflict"; readonly reason: ConflictReason; readonly message: string };

type Beyond = "Nothing" | "RollBack" | "Branch" | "BranchIfWritten";

export type ConflictReason =
  /** The source has no such volume. */
  | "DataMissing"
  /** The source is encrypted, but the data would be sent unencrypted. */
  | "EncryptedSource"
  /** The source has snapshots of users, and the job is to refuse that. */
  | "ExistingSnapshots"
  /** Something that is not a copy of this volume has its name on the target. */
  | "NameTaken"
  /** Both sides have the volume, but no common version. */
  | "NoCommonBase"
  /** Both sides have versions after the common base. */
  | "Diverged"
  /** Only the target has versions after the common base: the source is the older one. */
  | "TargetNewer"
  /** The target is no copy, and was written to after the common base. */
  | "TargetModified";

/** How many versions of a job to keep on each side, the base included: at least 1. */
export interface Retention {
  readonly source: number;
  readonly target: number;
  /** What each side keeps beyond that: see `keptByGrid`. */
  readonly sourceGrid?: string | undefined;
  readonly targetGrid?: string | undefined;
}

export type ExistingSnapshots = NonNullable<ReplicationJobSpec["existingSnapshots"]>;

const ALL: Others = { counts: () => true };

/**
 * Plans the next run from the source to the target. Called before the run makes its own version.
 * @param carried the versions that the target is to get as well, oldest first
 */
export function planVolume(
  source: VolumeState,
  target: VolumeState,
  others: Others = ALL,
  existing: ExistingSnapshots = "Skip",
  carried: readonly Version[] = alwaysSent(source, others),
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
  // A first copy may take several runs. It has ended when a version of its own job has arrived.
  const isFirst =
    !target.exists || (target.replicaOf !== undefined && versionsOfJob(target, target.replicaOf).length === 0);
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

/** The bases of other nodes, and the complete snapshots of users, backups and mirrors. Oldest first. */
function alwaysSent(source: VolumeState, others: Others): Version[] {
  const owned = source.versions.filter(({ job, holds }) => isOwnerId(job) && holds > 0);
  return inOrder([...new Set([...neededBy(source, others), ...owned])]);
}

/**
 * The newest version of the target from which the source can send a difference. A version is better than its cursor.
 */
function baseOf({ versions, cursors = [] }: VolumeState, target: VolumeState): Version | undefined {
  return newestCommon([...cursors, ...versions], target.versions);
}

/** Puts the version first that the target has a part of, unless an older one must arrive before it. */
function withResumed(
  via: Version[],
  source: VolumeState,
  { partial }: VolumeState,
  base?: Version,
): { via: Version[]; resumes?: true } {
  const cut = source.versions.find(({ id, job }) => id === partial?.to && job !== undefined);
  if (cut === undefined || partial?.from !== base?.id || (base !== undefined && cut.order <= base.order))
    return { via };
  return via.every(({ order }) => order > cut.order) ? { via: [cut, ...via], resumes: true } : { via };
}

export function bothCan(ability: Ability, ...sides: readonly VolumeState[]): boolean {
  return sides.every(({ abilities }) => abilities?.includes(ability));
}

/**
 * The streams that bring the target from its present version to `newest`, which the run has made after the plan. Each
 * stream continues from the previous one. So the target has a complete version after each.
 */
export function stepsOf(
  plan: Exclude<VolumePlan, { kind: "conflict" }>,
  newest: Version,
  source: VolumeState,
  target: VolumeState,
): Step[] {
  const form = source.encrypted
    ? "Raw"
    : (["Compressed", "LargeBlocks"] as const).find((ability) => bothCan(ability, source, target));
  // A copy that is taken back loses its part of a stream.
  const stays = plan.kind === "full" || plan.beyond === "Nothing" || plan.beyond === "BranchIfWritten";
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

/** Classifies what only the target has after the base. `Unknown`: it may be somebody's data. */
function beyondBase(source: VolumeState, target: VolumeState, base: Version): Beyond | "Unknown" {
  const newer = after(target.versions, base);
  const isOwn = target.replicaOf === undefined;
  // The source continued from a copy that was taken over at or after the base. So what the target has beyond belongs to
  // the ended history.
  const hasEnded = source.tookOverAt !== undefined && source.tookOverAt >= base.order;
  if (isOwn) {
    // Other software made it, and no guest of Quorate ever ran with it.
    const isForeign =
      source.guest !== undefined && target.guest === undefined && target.versions.every(({ job }) => job === undefined);
    if (!hasEnded || isForeign) return newer.length === 0 ? "Nothing" : "Unknown";
    // The guest ran with this disk until its node was lost, or until it was moved in order.
    return newer.length > 0 || isWritten(target) ? "Branch" : "BranchIfWritten";
  }
  const sent = newer.filter(({ job }) => job !== undefined);
  // Only a person or a snapshot tool can have touched the copy.
  if (sent.length === 0) {
    if (isWritten(target)) return newer.length === 0 && mayBeRolledBack(target) ? "BranchIfWritten" : "Branch";
    return newer.length === 0 ? "Nothing" : "BranchIfWritten";
  }
  if (hasEnded) return areSuperseded(newer, base, source, target) ? "RollBack" : "Branch";
  // Only this primary sends in its epoch. It has forgotten these while another host of the peer received.
  const { epoch } = base.stamp ?? {};
  if (epoch !== undefined && isOwnerId(target.replicaOf) && sent.every(({ stamp }) => stamp?.epoch === epoch))
    return "Branch";
  // A complete run ends with a version of its own job. If there are only versions of other jobs, the run was
  // interrupted.
  if (sent.some(({ job }) => job === target.replicaOf)) return "Unknown";
  return sent.length < newer.length || isWritten(target) ? "Branch" : "RollBack";
}

/**
 * The versions were taken during a live migration, which has brought all their data to the source. A peer site never
 * discards any.
 */
function areSuperseded(newer: readonly Version[], base: Version, { stamp }: VolumeState, copy: VolumeState): boolean {
  if (stamp?.continues === undefined || isOwnerId(copy.replicaOf) || isWritten(copy)) return false;
  // After a restore of etcd, a run on another node may have had the same number.
  if (base.stamp?.run !== stamp.continues) return false;
  return newer.every((one) => one.job !== undefined && !isUserId(one.job) && one.stamp?.run === stamp.continues);
}

/**
 * Whether data that the plan did not foresee are kept as a branch, when the target refuses a stream for them. Otherwise
 * the run fails.
 */
export function mayBranch({ beyond }: { readonly beyond: Beyond }, target: VolumeState): boolean {
  return beyond === "BranchIfWritten" || (beyond === "Nothing" && target.replicaOf !== undefined);
}

/**
 * A rollback to a snapshot of a running guest leaves ZFS with one written block. Only the stream tells that from data:
 * a modified target refuses it.
 */
export function mayBeRolledBack({ writtenBytes = 0 }: VolumeState): boolean {
  return writtenBytes <= 32 * 1024;
}

function isWritten({ writtenBytes = 0 }: VolumeState): boolean {
  return writtenBytes > 0;
}

/**
 * Versions that failed runs of this job left on the source. They are this job's versions that the target lacks, that
 * were made here after the guest was taken over, and that exceed the retention. Remove them before the next version is
 * made, so that repeated failures do not fill the pool. Do that only if the plan has no conflict. If the target has no
 * copy (it is new, or its copy was set aside), all versions may have arrived once. So the retention always keeps its
 * number of versions.
 */
export function leftovers(
  job: JobId,
  source: VolumeState,
  target: VolumeState,
  retention: Retention,
  others: Others = ALL,
): VersionRef[] {
  const base = baseOf(source, target);
  if (base === undefined && target.exists) return [];
  const newer = inOrder(source.versions).filter(({ order }) => base === undefined || order > base.order);
  const own = newer.filter((version) => version.job === job && !isTakenOver(version, source));
  // The base counts as one of the kept versions.
  const spared = Math.max(1, retention.source) - (base === undefined ? 0 : 1);
  const inGrid = keptByGrid(versionsOfJob(source, job), retention.sourceGrid);
  return own
    .slice(0, Math.max(0, own.length - spared))
    .filter((version) => !inGrid.has(version) && !isNeeded(version, source, others))
    .map(ref);
}

/**
 * The version was here before the guest was taken over. So it is a recovery point, not the remains of a run of this
 * node.
 */
function isTakenOver({ order }: Version, { tookOverAt }: VolumeState): boolean {
  return tookOverAt !== undefined && order <= tookOverAt;
}

/**
 * Lists what to remove after a successful and recorded run. These versions always stay: the newest common version,
 * everything newer, versions of users, bases of other nodes, and on the source all versions of other existing jobs. On
 * the target, another job's version is removed when the source no longer has it. After a take-over, the source still
 * has the versions that it got as a target. They stay until the new target has as many recovery points as the retention
 * asks for.
 * @param jobs the guest's jobs; absent: not known, so no version of another job is removed
 * @param deleted the names of deleted GuestSnapshots. The target may have been away when they were destroyed
 */
export function planCleanup(
  job: JobId,
  source: VolumeState,
  target: VolumeState,
  retention: Retention,
  others: Others = ALL,
  jobs?: readonly JobId[],
  deleted: readonly string[] = [],
): { source: VersionRef[]; target: VersionRef[] } {
  const base = newestCommon(source.versions, target.versions);
  if (base === undefined) return { source: [], target: [] };
  const onSource = new Set(source.versions.map((version) => version.id));
  const own = (version: Version) => version.job === job;
  const orphan = (version: Version) =>
    isAnotherJobs(version, job) && !isOwnerId(version.job) && jobs?.includes(version.job ?? "") === false;
  const stale = (version: Version) =>
    (!isUserId(version.job) || deleted.includes(version.name)) &&
    (jobs !== undefined || isOwnerId(version.job)) &&
    isAnotherJobs(version, job) &&
    !onSource.has(version.id);
  const olderOnSource = before(source.versions, base);
  const olderOnTarget = before(target.versions, base);
  const inGrid = keptByGrids(job, source, target, retention);
  // The target has the marks from the start of this run. Another run may have begun to send the old base since.
  const bases = new Set(neededBy(source, others).map(({ id }) => id));
  const removed = (volume: VolumeState, ...old: readonly Version[][]) =>
    old
      .flat()
      .filter((version) => !inGrid.has(version) && !bases.has(version.id) && !isNeeded(version, volume, others))
      .map(ref);
  const takenOver = olderOnSource.filter((version) => own(version) && isTakenOver(version, source));
  // The base is on the target as well.
  const stillNeeded = retention.target - olderOnTarget.filter(own).length;
  const onlyHere = takenOver.filter(({ id }) => !target.versions.some((there) => there.id === id));
  const recoveryPoints = new Set(onlyHere.slice(beyond(onlyHere, stillNeeded).length));
  return {
    source: removed(
      source,
      beyond(olderOnSource.filter(own), retention.source).filter((version) => !recoveryPoints.has(version)),
      olderOnSource.filter(orphan),
    ),
    target: removed(
      target,
      beyond(olderOnTarget.filter(own), retention.target),
      olderOnTarget.filter((version) => stale(version) || orphan(version)),
    ),
  };
}

/**
 * As `planCleanup`, for a mirror. The sites share only the mirror's versions. So one also stays, at both sites, while
 * it is the newest that some other node of either site has: after a failover to that node, the mirror goes on from it.
 * @param target its agent marks the versions with which other nodes end
 */
export function planMirrorCleanup(
  job: JobId,
  source: VolumeState,
  target: VolumeState,
  retention: Retention,
  others: Others,
): ReturnType<typeof planCleanup> {
  const bases = (side: VolumeState, other: VolumeState, ends: readonly Version[]) =>
    ends.map((end) => newestCommon([...before(side.versions, end), end], other.versions)?.id);
  const marked = target.versions.filter(({ newestOn = [] }) => newestOn.length > 0);
  const kept = new Set([...bases(source, target, neededBy(source, others)), ...bases(target, source, marked)]);
  const own = new Set([...versionsOfJob(source, job), ...versionsOfJob(target, job)].map(({ id }) => id));
  const goes = ({ id }: VersionRef) => own.has(id) && !kept.has(id);
  const old = planCleanup(job, source, target, retention, others);
  return { source: old.source.filter(goes), target: old.target.filter(goes) };
}

/**
 * When a job changes its direction, the history that its grids have kept is on the other side, and cannot be sent any
 * more. So it stays where it is, for as long as its grid would have kept it.
 */
function keptByGrids(
  job: JobId,
  source: VolumeState,
  target: VolumeState,
  { sourceGrid, targetGrid }: Retention,
): ReadonlySet<Version> {
  const [here, there] = [versionsOfJob(source, job), versionsOfJob(target, job)];
  const kept = (own: Version[], other: Version[], grid: string | undefined) => [
    ...keptByGrid(own, grid),
    ...keptByGrid(
      [...own, ...other].sort((a, b) => a.createdAt - b.createdAt),
      grid,
    ),
  ];
  return new Set([...kept(here, there, sourceGrid), ...kept(there, here, targetGrid)]);
}

function versionsOfJob({ versions }: VolumeState, job: JobId): Version[] {
  return inOrder(versions).filter((version) => version.job === job);
}

/**
 * The newest version that all volumes of the guest have. A guest is recovered to this state. A run that was interrupted
 * between two volumes leaves one of them newer, and a guest must never start from such a mixture. All versions with the
 * same name come from one run, which made them at the same moment. It does not matter which job sent them here.
 */
export function newestCompleteSet(
  volumes: readonly VolumeState[],
): { name: string; createdAt: number; ahead: VolumeState[] } | undefined {
  const [first, ...others] = volumes;
  const complete = first?.versions.findLast(
    (version) =>
      version.job !== undefined && others.every((other) => other.versions.some(({ name }) => name === version.name)),
  );
  if (complete === undefined) return undefined;
  const ahead = volumes.filter((volume) => volume.versions.at(-1)?.name !== complete.name || isWritten(volume));
  return { name: complete.name, createdAt: complete.createdAt, ahead };
}

/** The highest epoch of a mirror that these volumes record; 0 without one. */
export function epochOn(volumes: readonly VolumeState[]): number {
  return volumes.flatMap(({ versions }) => versions).reduce((most, { stamp }) => Math.max(most, stamp?.epoch ?? 0), 0);
}

/** As it is on the source. */
export function newestCommon(source: readonly Version[], target: readonly Version[]): Version | undefined {
  const onTarget = new Set(target.map((version) => version.id));
  return inOrder(source).findLast((version) => onTarget.has(version.id));
}

function after(versions: readonly Version[], base: Version): Version[] {
  const here = versions.find((version) => version.id === base.id);
  return here === undefined ? [] : inOrder(versions).filter((version) => version.order > here.order);
}

function before(versions: readonly Version[], base: Version): Version[] {
  const here = versions.find((version) => version.id === base.id);
  return here === undefined ? [] : inOrder(versions).filter((version) => version.order < here.order);
}

function inOrder(versions: readonly Version[]): Version[] {
  return versions.toSorted((a, b) => a.order - b.order);
}

/** All of these but the newest `keep - 1`. They are older than the base. */
function beyond(older: readonly Version[], keep: number): Version[] {
  return older.slice(0, Math.max(0, older.length - Math.max(0, keep - 1)));
}

function isAnotherJobs(version: Version, job: JobId): boolean {
  return version.job !== undefined && version.job !== job;
}

function ref({ name, id }: Version): VersionRef {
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
