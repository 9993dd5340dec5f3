/** Keeps a former source's recovery points whole if its last run reached only some volumes before a failover. Pure. */
import type { Snapshot, VolumeState } from "../../storage/drivers/index.ts";
import { after, baseOf, planVolume } from "./planner.ts";

/**
 * Returns the disks without the snapshots of a run that reached only some volumes. A start from synchronous clones
 * leaves these in the disk's history, although the guest lacks their writes. With one as its base, the former source
 * would overwrite those writes instead of keeping them beside the other volumes' recovery points.
 */
export function withoutPartialRun(disks: readonly VolumeState[], targets: readonly VolumeState[]): VolumeState[] {
  const abandoned = new Set(targets.flatMap((target, i) => abandonedOn(target, disks[i])));
  return disks.map((disk, i) => {
    const target = targets[i];
    if (abandoned.size === 0 || target === undefined || target.replicaOf !== undefined) return disk;
    const isUsable = ({ id, name }: Snapshot) => !abandoned.has(name) || !target.versions.some((one) => one.id === id);
    const earlier = {
      ...disk,
      versions: disk.versions.filter(isUsable),
      cursors: disk.cursors?.filter(isUsable) ?? [],
    };
    const hasSameBase = baseOf(earlier, target)?.id === baseOf(disk, target)?.id;
    return hasSameBase || abandonedOn(target, earlier).length === 0 ? disk : earlier;
  });
}

/** The names of the snapshots that a former source's disk will move to a recovery point. */
function abandonedOn(target: VolumeState, disk: VolumeState | undefined): string[] {
  const plan = disk && target.exists && target.replicaOf === undefined ? planVolume(disk, target) : undefined;
  if (plan?.kind !== "incremental" || plan.beyond !== "Keep") return [];
  return after(target.versions, plan.base).map(({ name }) => name);
}
