/**
 * Takes consistent snapshots of all of a guest's volumes, and builds GuestSnapshots, restores and clones on them. A
 * guest never starts from partly restored or partly cloned disks: files on the host track both across crashes.
 */
export { takeSet } from "./consistent-set.ts";
export { nodeSnapshots } from "./node-snapshots.ts";
export type { SnapshotParts } from "./parts.ts";
export { deletedSets, forgetDeletedSets } from "./records.ts";
export { replicateRestored } from "./replicate-restored.ts";
export { journalFile, readJournal, requireNoRestore, writeJournal } from "./restore-journal.ts";
export { ConsistentSets } from "./sets.ts";
export type { BackupChoice } from "./sources.ts";
export type { VolumeOrder } from "./volume-fill.ts";
