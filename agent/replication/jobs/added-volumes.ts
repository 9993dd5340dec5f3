/**
 * A guest may fail over to a copy that predates the last snapshots of a recently added volume. Other nodes then have a
 * common snapshot for every volume but that one. Their data for it is from the history that the failover abandoned, so
 * it becomes a recovery point, and the volume is sent in full.
 */
import type { VolumeState } from "../../storage/drivers/index.ts";
import { planVolume } from "./planner.ts";

/**
 * Whether a copy lacks a common snapshot only because its volume was added after the incremental base of the guest's
 * other volumes, or was recreated by a failover.
 */
export function isAddedAfterBase(
  copy: VolumeState,
  disks: readonly VolumeState[],
  copies: readonly VolumeState[],
): boolean {
  // A volume with neither a job nor a Guest uid was not created by Quorate, so it never counts as obsolete.
  if (copy.replicaOf === undefined && copy.guest === undefined) return false;
  const own = disks[copies.indexOf(copy)];
  return copies.some((other, i) => {
    const plan = disks[i] && other.guest === copy.guest ? planVolume(disks[i], other) : undefined;
    const base = plan?.kind === "incremental" ? other.versions.find(({ id }) => id === plan.base.id) : undefined;
    if (base === undefined) return false;
    const lacksBase = ({ versions }: VolumeState) => !versions.some(({ name }) => name === base.name);
    // Replication skips a hot-plugged volume until its first copy is complete. So a failover to this node may have
    // found the other volumes at the base snapshot, and recreated the hot-plugged one.
    const isTakenOver = plan?.kind === "incremental" && (disks[i]?.tookOverAt ?? -1) >= plan.base.order;
    return lacksBase(copy) || (isTakenOver && own !== undefined && own.tookOverAt === undefined && lacksBase(own));
  });
}
