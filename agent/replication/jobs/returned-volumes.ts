/** Distinguishes a volume that was removed and added again from one that an interrupted run did not reach. Pure. */
import { rankOf } from "../../../crds/index.ts";
import { hasSessions, isRetainedId, type Snapshot, type VolumeState } from "../../storage/drivers/index.ts";
import { newestCompleteSet } from "./planner.ts";

/**
 * The volumes that the last complete run with synchronous writes left out. Their last snapshot in common with the other
 * `copies` lacks those writes.
 * @param held all of the guest's volumes on this node, including unused ones
 */
export function outsideLastRun(copies: readonly VolumeState[], held = copies): string[] {
  // The first copy of a new volume is a run of its own, and may get the name of a simultaneous one.
  const having = ({ name, stamp }: Snapshot) => {
    const isSame = (each: Snapshot) => each.name === name && each.stamp?.volumes === stamp?.volumes;
    return new Set(held.flatMap(({ id, versions }) => (versions.some(isSame) ? id.volume : [])));
  };
  const isComplete = (snapshot: Snapshot) =>
    !isRetainedId(snapshot.job) &&
    hasSessions(snapshot.stamp) &&
    having(snapshot).size >= (snapshot.stamp?.volumes ?? Infinity);
  // A GuestSnapshot arrives before its run is complete, and may be older than the clones.
  const isOfRun = ({ job, stamp }: Snapshot) => !isRetainedId(job) || stamp?.volumes !== undefined;
  const common = newestCompleteSet(copies.map((copy) => ({ ...copy, versions: copy.versions.filter(isOfRun) })))?.name;
  const last = copies
    .flatMap(({ versions }) => versions.slice(versions.findLastIndex(({ name }) => name === common) + 1))
    .sort((a, b) => rankOf(a.stamp ?? {}) - rankOf(b.stamp ?? {}))
    .findLast(isComplete);
  return last === undefined ? [] : copies.map(({ id }) => id.volume).filter((volume) => !having(last).has(volume));
}
