/** Decides which conflicting copies become recovery points, so that their volumes can be sent in full. Pure. */
import { isRetainedId, mirrorEpochOn, type VolumeState } from "../../storage/drivers/index.ts";
import { isAddedAfterBase } from "./added-volumes.ts";
import { type ConflictReason, planVolume } from "./planner.ts";
import type { ReplicationRequest } from "./request.ts";

const WITH_CONSENT: readonly ConflictReason[] = [
  "NameTaken",
  "NoCommonBase",
  "Diverged",
  "TargetNewer",
  "TargetModified",
];

export function hasConsent({ settings, target }: ReplicationRequest): boolean {
  return settings?.setAsideOnNodeName === target;
}

/**
 * Selects which conflicting copies to turn into recovery points, so that their volumes can be sent in full. A copy is
 * selected if it is obsolete, or if the user has named its node in the job's `spec.setAsideOnNodeName`.
 * @returns for each copy, its conflict with the guest's disk, or undefined if it is not selected
 */
export function conflictsToSetAside(
  request: ReplicationRequest,
  disks: readonly VolumeState[],
  copies: readonly VolumeState[],
): (ConflictReason | undefined)[] {
  return copies.map((copy, i) => {
    const disk = disks[i];
    const plan = disk && planVolume(disk, copy);
    if (disk === undefined || plan?.kind !== "conflict") return undefined;
    const isObsolete =
      (plan.reason === "NoCommonBase" && request.mirror === undefined && predatesPromotion(copy, disk)) ||
      (["NoCommonBase", "NameTaken"].includes(plan.reason) && isAddedAfterBase(copy, disks, copies));
    return isObsolete || (hasConsent(request) && WITH_CONSENT.includes(plan.reason)) ? plan.reason : undefined;
  });
}

/** Whether the copy is left from this site's time as a mirror's standby, or from an earlier time as its primary. */
function predatesPromotion(copy: VolumeState, disk: VolumeState): boolean {
  const epoch = mirrorEpochOn([copy]);
  return copy.guest === disk.guest && (isRetainedId(copy.replicaOf) || (epoch > 0 && epoch < mirrorEpochOn([disk])));
}
