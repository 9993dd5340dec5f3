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
  // A target volume labelled with neither a job id nor a Guest uid is not Quorate's, and must not be replaced.
  if (copy.replicaOf === undefined && copy.guest === undefined) return false;
  const own = disks[copies.indexOf(copy)];
  return copies.some((other, i) => {
    const plan = disks[i] && other.guest === copy.guest ? planVolume(disks[i], other) : undefined;
    const base = plan?.kind === "incremental" ? other.versions.find(({ id }) => id === plan.base.id) : undefined;
    if (base === undefined) return false;
    const lacksBase = ({ versions }: VolumeState) => !versions.some(({ name }) => name === base.name);
    // Detect a failover to this node that used the other volume's copy. It recreated any hot-plugged volume whose first
    // copy had not arrived yet, so that volume shares no snapshot with other nodes.
    const isTakenOver = plan?.kind === "incremental" && (disks[i]?.tookOverAt ?? -1) >= plan.base.order;
    return lacksBase(copy) || (isTakenOver && own !== undefined && own.tookOverAt === undefined && lacksBase(own));
  });
}
