/**
 * Storage drivers, and the rules for volumes and snapshots that they share. A volume is used only by the Guest whose
 * uid it stores, and any two copies keep a common snapshot (guarantee.ts). In the code, a `Version` is a snapshot and a
 * `KeptBranch` is a recovery point. To add a driver, add a folder here and a line in registry.ts.
 */

export { type ByteRange, type Changes, changesBetween } from "./changed-ranges.ts";
export type { StorageChange } from "./changes.ts";
export { newestOfCopy } from "./clones.ts";
export { diskSize, overwriteDisk } from "./disk-file.ts";
export type { Ability, ActiveVolume, FoundVolume, StorageDriver, VolumeState } from "./driver.ts";
export { discardDuplicates, seemsDuplicated } from "./duplicates.ts";
export { copyAcross, differingBytes, type FileSystem, NEW_ROOT_MARK, requireOwners } from "./file-system.ts";
export { Guarantee, isNeeded, marked, marksOfTakeOver, neededBy, type Others } from "./guarantee.ts";
export { requireGuest } from "./guest-mark.ts";
export type { IncomingCopies } from "./incoming.ts";
export { branchName, type KeptBranch, type KeptBranches } from "./kept-branches.ts";
export { mirrorEpochOn } from "./mirror-epoch.ts";
export {
  checkedJob,
  checkedLabel,
  checkedMaker,
  checkedUid,
  compactTime,
  type GuestVolume,
  isOwnerId,
  isUserId,
  type JobId,
  jobVmid,
  makerOf,
  ownerId,
  type SetOwner,
  snapshotName,
  timeInName,
  type VolumeId,
  type VolumeRef,
  volumeName,
  volumeOf,
} from "./names.ts";
export type { OpenStorage } from "./registry.ts";
export type {
  Arrival,
  Command,
  Observed,
  Receiving,
  ReplicationStorage,
  Step,
  StreamOf,
} from "./replication-storage.ts";
export { openScratch, removeScratch } from "./scratch.ts";
export { asStamp, nextStamp, type Stamp, stampOfRun, stampOfSalvaged } from "./stamp.ts";
export { byStorage, inspectVolumes, Storages } from "./storages.ts";
export { TRIAL_REMEDY, tryStorage } from "./trial.ts";
export { StorageTrials } from "./trials.ts";
export { latestSet, usableSet } from "./usable-set.ts";
export { ANY_NODE, type CopyMark, isVersionId, type Version, type VersionRef } from "./version.ts";
