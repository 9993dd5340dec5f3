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
  const having = (name: string) =>
    new Set(held.flatMap(({ id, versions }) => (versions.some((each) => each.name === name) ? id.volume : [])));
  const isComplete = ({ name, stamp }: Snapshot) =>
    hasSessions(stamp) && having(name).size >= (stamp?.volumes ?? Infinity);
  // A GuestSnapshot arrives before its run is complete, and may be older than the clones.
  const isOfRun = ({ job, stamp }: Snapshot) => !isRetainedId(job) || stamp?.volumes !== undefined;
  const common = newestCompleteSet(copies.map((copy) => ({ ...copy, versions: copy.versions.filter(isOfRun) })))?.name;
  const last = copies
    .flatMap(({ versions }) => versions.slice(versions.findLastIndex(({ name }) => name === common) + 1))
    .sort((a, b) => rankOf(a.stamp ?? {}) - rankOf(b.stamp ?? {}))
    .findLast(isComplete);
  return last === undefined ? [] : copies.map(({ id }) => id.volume).filter((volume) => !having(last.name).has(volume));
}
