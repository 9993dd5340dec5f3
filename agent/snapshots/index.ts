/** Consistent sets of a guest's volumes, and what is built on them: GuestSnapshots, restores and clones. */
export { takeSet } from "./consistent-set.ts";
export { nodeSnapshots } from "./node-snapshots.ts";
export type { SnapshotParts } from "./parts.ts";
export { deletedSets } from "./records.ts";
export { journalFile, readJournal, requireNoRestore, writeJournal } from "./restore-journal.ts";
export { ConsistentSets } from "./sets.ts";
export type { BackupChoice } from "./sources.ts";
export type { VolumeOrder } from "./volume-fill.ts";
