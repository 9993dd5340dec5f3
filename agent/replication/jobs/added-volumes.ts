/**
 * Detects obsolete copies of a recently added volume. After a failover to data older than that volume, its copies on
 * other nodes have no incremental base. Each such copy becomes a recovery point, and the volume is sent in full.
 */
import type { VolumeState } from "../../storage/drivers/index.ts";
import { planVolume } from "./planner.ts";

/**
 * Whether a copy's lack of an incremental base has a known cause: its volume was added after the base of the guest's
 * other volumes, or a failover recreated the volume.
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
    // Whether the guest failed over to this node since the base snapshot, which recreates never-replicated volumes.
    const isTakenOver = plan?.kind === "incremental" && (disks[i]?.tookOverAt ?? -1) >= plan.base.order;
    return lacksBase(copy) || (isTakenOver && own !== undefined && own.tookOverAt === undefined && lacksBase(own));
  });
}
