import type { ReplicationJobSpec } from "../../../crds/index.ts";
import { compare, isContainedIn, isSealed } from "../../../crds/index.ts";
import {
  type Ability,
  isRetainedId,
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

/**
 * How to bring a target's copy of a volume up to date. Planning uses only the volume states of both sides: no I/O, no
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
      /** Set if the snapshot `via[0]` is sent only because the target has part of it. Skip it if resuming fails. */
      readonly resumes?: true;
    }
  | {
      readonly kind: "incremental";
      /** The source's snapshot or bookmark for the newest snapshot that it shares with the target. */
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
  /** The target's volume is not a replicated copy, and was modified after the newest common snapshot. */
  | "TargetModified";

export type ExistingSnapshots = NonNullable<ReplicationJobSpec["existingSnapshots"]>;

export const ALL_NODES: OtherNodes = { counts: () => true };

/**
 * Plans a full or incremental transfer of one volume, or reports a conflict. Called before the new snapshot is taken.
 * @param carried earlier snapshots that the target should also receive, oldest first
 */
export function planVolume(
  source: VolumeState,
  target: VolumeState,
  others: OtherNodes = ALL_NODES,
  existing: ExistingSnapshots = "Skip",
  carried: readonly Snapshot[] = alwaysSent(source, others),
): VolumePlan {
  const refusal = refusalOf(source, target, existing);
  if (refusal !== undefined) return refusal;
  // Whether this is still the volume's initial transfer: the target has no snapshot taken by the ReplicationJob yet.
  const isFirst =
    !target.exists || (target.replicaOf !== undefined && snapshotsOfJob(target, target.replicaOf).length === 0);
  const wanted = isFirst && existing === "Send" ? inOrder(source.versions) : [...carried];
  if (!target.exists) return { kind: "full", ...withResumed(wanted, source, target) };
  const conflict = (reason: ConflictReason, sentence: string) => conflictOf(source, target, reason, sentence);
  const base = baseOf(source, target);
  if (base === undefined) {
    return conflict(
      "NoCommonBase",
      "the two sides have no common snapshot; to keep the target's copy aside and send everything again, name the target in spec.setAsideOnNodeName",
    );
  }
  const beyond =
    target.replicaOf === undefined ? beyondOwnDisk(source, target, base) : beyondCopy(source, target, base);
  if (beyond === "Unknown") {
    return source.versions.some(({ order }) => order > base.order)
      ? conflict("Diverged", `the two sides have diverged since ${base.name}; decide which one to keep`)
      : conflict(
          "TargetNewer",
          `the target is newer than the source, which ends at ${base.name}; is it the wrong direction?`,
        );
  }
  if (beyond === "Nothing" && isWritten(target))
    return conflict("TargetModified", `${target.writtenBytes} bytes were written to the target after ${base.name}`);
  const via = wanted.filter(({ order }) => order > base.order);
  return { kind: "incremental", base, ...withResumed(via, source, target, base), beyond };
}

/** The conflicts that no common snapshot could resolve. */
function refusalOf(source: VolumeState, target: VolumeState, existing: ExistingSnapshots): VolumePlan | undefined {
  const conflict = (reason: ConflictReason, sentence: string) => conflictOf(source, target, reason, sentence);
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
  if (target.exists && target.versions.length === 0)
    return conflict(
      "NameTaken",
      "the target has a volume of this name without any snapshot; rename or remove it there",
    );
  return undefined;
}

function conflictOf(source: VolumeState, target: VolumeState, reason: ConflictReason, sentence: string): VolumePlan {
  return { kind: "conflict", reason, message: `${volumeName(source.id)}: ${sentence}\n${bothSides(source, target)}` };
}

/** Older snapshots that every copy must get: other nodes' bases, and snapshots held for users, Backups or mirrors. */
export function alwaysSent(source: VolumeState, others: OtherNodes): Snapshot[] {
  const owned = source.versions.filter(({ job, holds }) => isRetainedId(job) && holds > 0);
  return inOrder([...new Set([...neededBy(source, others), ...owned])]);
}

/**
 * Picks the incremental base: the source's newest snapshot or ZFS bookmark whose snapshot the target has. Bookmarks
 * (`cursors`) are listed first, so that `newestCommon`, which takes the last match, prefers a snapshot.
 */
export function baseOf({ versions, cursors = [] }: VolumeState, target: VolumeState): Snapshot | undefined {
  return newestCommon([...cursors, ...versions], target.versions);
}

/**
 * Resumes an interrupted transfer: puts its snapshot first among the snapshots to send (`via`), unless an older one
 * must be sent before it.
 */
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
 * The streams that bring the target from the incremental base to the new snapshot, `newest`. Each stream builds on the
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
  // A stream can be resumed only if no rollback is planned, which would discard the partially received data.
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

/** What becomes of the writes after the common snapshot, on a disk that the guest may have run on. They are never discarded. */
function beyondOwnDisk(source: VolumeState, target: VolumeState, base: Snapshot): Beyond | "Unknown" {
  const newer = after(target.versions, base);
  // Whether the target's volume belongs to other software: it has neither a Guest uid nor a snapshot by Quorate.
  const isForeign =
    source.guest !== undefined && target.guest === undefined && target.versions.every(({ job }) => job === undefined);
  // A failover sealed the disk, but the guest has not run on it.
  if (isSealed(target.stamp) || (hasTakenOver(source, base) && !isForeign))
    return newer.length > 0 || isWritten(target) ? "Keep" : "KeepIfWritten";
  if (newer.length === 0) return "Nothing";
  // Btrfs reports no written bytes, so only its stamp shows that the guest has run on a disk.
  return repeatsBase([target, ...newer], target, base) ? "Keep" : "Unknown";
}

/** What becomes of a copy's data after the common snapshot. `Unknown` means a conflict. */
function beyondCopy(source: VolumeState, copy: VolumeState, base: Snapshot): Beyond | "Unknown" {
  const newer = after(copy.versions, base);
  const sent = newer.filter(({ job }) => job !== undefined);
  if (sent.length === 0) return beyondUnsent(copy, newer);
  if (isAbandonedFailover(copy, newer)) return "Keep";
  // The job's own snapshot is sent last, so it comes from a completed run. Unless the guest has moved, the source has
  // lost that snapshot, as by a rollback that its stamp does not show.
  if (hasTakenOver(source, base) || sent.every(({ job }) => job !== copy.replicaOf))
    return areDisposable(newer, source, copy) ? "RollBack" : "Keep";
  // Only one site sends in each epoch, so this site has sent a standby's snapshots of the base's epoch, and pruned its own.
  const { epoch } = base.stamp ?? {};
  const arePruned =
    epoch !== undefined && isRetainedId(copy.replicaOf) && sent.every(({ stamp }) => stamp?.epoch === epoch);
  return arePruned || (!isWritten(copy) && repeatsBase(newer, copy, base)) ? "Keep" : "Unknown";
}

/** Nothing was replicated after the common snapshot, so any change to the copy is from a user or a snapshot tool. */
function beyondUnsent(copy: VolumeState, newer: readonly Snapshot[]): Beyond {
  if (isWritten(copy)) return newer.length === 0 && mayBeRollbackArtifact(copy) ? "KeepIfWritten" : "Keep";
  return newer.length === 0 ? "Nothing" : "KeepIfWritten";
}

/** Whether the guest has moved to the source node since the base, as in a failover. */
function hasTakenOver({ tookOverAt }: VolumeState, base: Snapshot): boolean {
  return tookOverAt !== undefined && tookOverAt >= base.order;
}

/** Whether the target's `later` states only repeat the base. A stopped guest's new node takes such snapshots. */
function repeatsBase(later: readonly (Snapshot | VolumeState)[], target: VolumeState, base: Snapshot): boolean {
  const { stamp = {} } = target.versions.find(({ id }) => id === base.id) ?? {};
  return later.every((one) => one.stamp?.final && !one.writtenBytes && compare(one.stamp, stamp) === "Same");
}

/** Whether a failover made a copy's last snapshots from synchronous writes, and may have replicated them onward. */
function isAbandonedFailover({ id }: VolumeState, newer: readonly Snapshot[]): boolean {
  const last = newer.at(-1)?.stamp;
  const isSame = (one: Snapshot["stamp"]) =>
    isSealed(one) && one?.sessionId === last?.sessionId && one?.run === last?.run;
  return isSealed(last) && newer.some((one) => one.job === `${id.vmid}-0` && isSame(one.stamp));
}

/** Whether the source's disk has all data of these snapshots of a copy, and neither a user nor a mirror needs them. */
function areDisposable(newer: readonly Snapshot[], { replicaOf, stamp }: VolumeState, copy: VolumeState): boolean {
  if (replicaOf !== undefined || stamp === undefined || isRetainedId(copy.replicaOf) || isWritten(copy)) return false;
  return newer.every((one) => one.job !== undefined && !isUserId(one.job) && isContainedIn(one.stamp ?? {}, stamp));
}

/** Whether to save the target's changes as a recovery point and retry, if they make an incremental receive fail. */
export function mayCreateRecoveryPoint({ beyond }: { readonly beyond: Beyond }, target: VolumeState): boolean {
  return beyond === "KeepIfWritten" || (beyond === "Nothing" && target.replicaOf !== undefined);
}

/**
 * Whether a copy may be unmodified although `writtenBytes` is not 0. ZFS reports one written block after a rollback to
 * a snapshot of a running guest. To find out, try an incremental receive, which fails after real writes.
 */
export function mayBeRollbackArtifact({ writtenBytes = 0 }: VolumeState): boolean {
  return writtenBytes <= 32 * 1024;
}

function isWritten({ writtenBytes = 0 }: VolumeState): boolean {
  return writtenBytes > 0;
}

export function snapshotsOfJob({ versions }: VolumeState, job: JobId): Snapshot[] {
  return inOrder(versions).filter((snapshot) => snapshot.job === job);
}

/** The highest mirror epoch in the stamps of these volumes' snapshots, or 0. */
export function epochOn(volumes: readonly VolumeState[]): number {
  return volumes.flatMap(({ versions }) => versions).reduce((most, { stamp }) => Math.max(most, stamp?.epoch ?? 0), 0);
}

/** The newest snapshot that both lists contain. Returns the source's entry. */
export function newestCommon(source: readonly Snapshot[], target: readonly Snapshot[]): Snapshot | undefined {
  const onTarget = new Set(target.map((snapshot) => snapshot.id));
  return inOrder(source).findLast((snapshot) => onTarget.has(snapshot.id));
}

export function after(snapshots: readonly Snapshot[], base: Snapshot): Snapshot[] {
  const here = snapshots.find((snapshot) => snapshot.id === base.id);
  return here === undefined ? [] : inOrder(snapshots).filter((snapshot) => snapshot.order > here.order);
}

export function inOrder(snapshots: readonly Snapshot[]): Snapshot[] {
  return snapshots.toSorted((a, b) => a.order - b.order);
}

export function isAnotherJobs(snapshot: Snapshot, job: JobId): boolean {
  return snapshot.job !== undefined && snapshot.job !== job;
}

export function ref({ name, id }: Snapshot): SnapshotRef {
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
