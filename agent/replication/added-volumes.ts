/**
 * A guest may fail over to a copy that predates the last snapshots of a recently added volume. Another copy, or the
 * disk on its former host, then shares a snapshot with the other volumes, but none with this one. Its data belong to
 * the ended history, so it becomes a recovery point, and the volume is sent in full.
 */
import type { VolumeState } from "../storage/index.ts";
import { planVolume } from "./planner.ts";

/**
 * For a copy without a common snapshot: whether it was added after the base of another volume of the same guest, or the
 * failover has recreated it.
 */
export function isAddedAfterBase(
  copy: VolumeState,
  disks: readonly VolumeState[],
  copies: readonly VolumeState[],
): boolean {
  // Other software made it.
  if (copy.replicaOf === undefined && copy.guest === undefined) return false;
  const own = disks[copies.indexOf(copy)];
  return copies.some((other, i) => {
    const plan = disks[i] && other.guest === copy.guest ? planVolume(disks[i], other) : undefined;
    const base = plan?.kind === "incremental" ? other.versions.find(({ id }) => id === plan.base.id) : undefined;
    if (base === undefined) return false;
    const lacksBase = ({ versions }: VolumeState) => !versions.some(({ name }) => name === base.name);
    // Runs leave out a pending volume until its first copy is complete, so this node may have got the base without it.
    const isTakenOver = plan?.kind === "incremental" && (disks[i]?.tookOverAt ?? -1) >= plan.base.order;
    return lacksBase(copy) || (isTakenOver && own !== undefined && own.tookOverAt === undefined && lacksBase(own));
  });
}
