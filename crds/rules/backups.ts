/** What controllers, agents and the plugin share about backups. Pure. */
import { conditionOf, type Finding, findCondition } from "../conditions.ts";
import type { Backup, BackupStore, Condition, Guest, GuestVolume, Restore } from "../types.ts";
import { decidedOf } from "./adoption.ts";
import { newVolumes, volumesOf } from "./guest-disks.ts";

/**
 * Label of a Backup: "true" while it runs, or while its disk snapshot is the base for the next incremental backup.
 * Agents watch only these Backups, and delete the disk snapshots of all others.
 */
export const BACKUP_IN_USE_LABEL = "quorate.dev/in-use";
/**
 * On a Guest, this annotation has the UID of the Restore that created it. On a Restore, it records that the Restore has
 * begun, in case its status is lost.
 */
export const RESTORE_ANNOTATION = "quorate.dev/restore";
/** On a BackupStore: a new value triggers a fresh listing of the repository. */
export const REFRESH_ANNOTATION = "quorate.dev/refresh";
/** Annotation of a BackupStore that requests a verification of its restic repository: the time of the request. */
export const VERIFY_ANNOTATION = "quorate.dev/verify";
/** On a Cluster or Guest that was applied from an export: the uid of the exported object. */
export const ORIGINAL_UID_ANNOTATION = "quorate.dev/original-uid";
/** On a BackupStore applied from an export: the ID of the only restic repository that the store may use. */
export const REPOSITORY_ID_ANNOTATION = "quorate.dev/repository-id";
/** Annotation of an exported BackupStore: the reason (StoreDamaged or PruneFailed) not to delete old backups. */
export const VERIFICATION_ANNOTATION = "quorate.dev/verification";

/** The UID that identifies a Cluster or Guest in backups. An object recreated from an export keeps the original's. */
export function stableUid({ metadata }: Pick<Guest, "metadata">): string {
  // A Guest recreated with empty disks uses its new UID. Under the old UID, its backups would count toward the earlier
  // Guest's retention, and expire the backups that have the data.
  if (decidedOf({ metadata }) === "StartAsNew") return metadata.uid ?? "";
  const original = metadata.annotations?.[ORIGINAL_UID_ANNOTATION] ?? "";
  // Users can edit `ORIGINAL_UID_ANNOTATION`, so validate it before it becomes a restic tag and a status field.
  return /^[-0-9A-Za-z]{1,64}$/.test(original) ? original : (metadata.uid ?? "");
}

/** The uids that this guest's backups may record: its own, and those of the earlier Guests whose disks it adopted. */
export function backupUidsOf(guest: Guest): string[] {
  return [stableUid(guest), ...(guest.status?.adoptedFrom ?? [])];
}

/** Whether the Backup was taken of this guest, rather than of an unrelated one of that name. */
export function isBackupOf({ spec, status }: Backup, guest: Guest): boolean {
  if (spec.guestName !== guest.metadata.name || status?.origin !== undefined) return false;
  return status?.guestUid === undefined || backupUidsOf(guest).includes(status.guestUid);
}

export function isDamaged(store: BackupStore): boolean {
  return findCondition(store, "Verified")?.status === "False";
}

/** Whether a `restic prune` has failed, and the repository has not been verified since. */
export function isUnverified(store: BackupStore): boolean {
  return findCondition(store, "Verified")?.reason === "PruneFailed";
}

/** The ID of the restic repository expected at the store's location. Undefined for a new store. */
export function repositoryIdOf({ metadata, status }: BackupStore): string | undefined {
  return status?.repositoryId ?? metadata.annotations?.[REPOSITORY_ID_ANNOTATION];
}

/**
 * For a BackupStore applied from an export: why deleting old backups was paused at the time of the export. Undefined
 * once the new object has its own verification result.
 */
export function inheritedPauseOf(store: BackupStore): string | undefined {
  const hasResult = store.status?.lastVerificationAttemptTime !== undefined || isDamaged(store) || isUnverified(store);
  return hasResult ? undefined : store.metadata.annotations?.[VERIFICATION_ANNOTATION];
}

/** The annotations that carry a BackupStore's repository ID and any pause of its retention through an export. */
export function exportedStateOf(store: BackupStore): Record<string, string> {
  const id = repositoryIdOf(store);
  const pause = isDamaged(store) ? "StoreDamaged" : isUnverified(store) ? "PruneFailed" : inheritedPauseOf(store);
  return { ...(id && { [REPOSITORY_ID_ANNOTATION]: id }), ...(pause && { [VERIFICATION_ANNOTATION]: pause }) };
}

export function hasEnded({ status }: Backup | Restore): boolean {
  return status?.phase === "Completed" || status?.phase === "Failed";
}

/** The volumes that a backup includes: all except those without a disk yet, or with `ifMissing: CreateEmpty`. */
export function backedUpVolumes(guest: Guest): GuestVolume[] {
  const fresh = newVolumes(guest);
  return volumesOf(guest).filter(({ name, ifMissing }) => !fresh.has(name) && ifMissing !== "CreateEmpty");
}

/**
 * The only Guest annotation that backups keep: the user's notes. Other annotations may be one-time requests, which
 * would run again on a Guest that is restored from the backup.
 */
export function notesOf({ annotations }: Guest["metadata"]): Record<string, string> {
  return Object.fromEntries(Object.entries(annotations ?? {}).filter(([key]) => key === "quorate.dev/notes"));
}

export function reachesStore(node: string, store: BackupStore): boolean {
  return store.spec.nodeNames?.includes(node) !== false;
}

/** The status merge patch that sets a Backup's or Restore's phase and Ready condition. @param now RFC 3339 */
export function inPhase<Phase extends string>(
  { metadata, status }: Backup | Restore,
  phase: Phase,
  { reason, message }: Pick<Finding, "reason" | "message">,
  now: string,
): { phase: Phase; conditions: Condition[]; observedGeneration: number | undefined } {
  const state = phase === "Completed" ? "True" : phase === "Failed" ? "False" : "Unknown";
  const ready = conditionOf(
    { type: "Ready", status: state, reason, message },
    status?.conditions,
    metadata.generation,
    now,
  );
  const end = state === "Unknown" ? {} : { completionTime: now, progress: null };
  return { phase, conditions: [ready], ...end, observedGeneration: metadata.generation };
}
