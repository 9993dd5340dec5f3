/** Distinguishes a volume that was removed and added again from one that an interrupted run did not reach. Pure. */
import { rankOf } from "../../../crds/index.ts";
import { hasSessions, type VolumeState } from "../../storage/drivers/index.ts";
import { newestCompleteSet } from "./planner.ts";

/**
 * The volumes that the last complete run with synchronous writes left out. Their last snapshot in common with the other
 * `copies` lacks those writes.
 * @param held all of the guest's volumes on this node, including unused ones
 */
export function outsideLastRun(copies: readonly VolumeState[], held = copies): string[] {
  const has = ({ versions }: VolumeState, name: string) => versions.some((each) => each.name === name);
  const arrived = (name: string) => new Set(held.flatMap((state) => (has(state, name) ? state.id.volume : []))).size;
  const common = newestCompleteSet(copies)?.name;
  return copies
    .flatMap(({ versions }) => {
      const later = versions.slice(versions.findLastIndex(({ name }) => name === common) + 1);
      return (
        later.findLast(({ name, stamp }) => hasSessions(stamp) && arrived(name) >= (stamp?.volumes ?? Infinity)) ?? []
      );
    })
    .sort((a, b) => rankOf(a.stamp ?? {}) - rankOf(b.stamp ?? {}))
    .slice(-1)
    .flatMap(({ name }) => copies.flatMap((copy) => (has(copy, name) ? [] : copy.id.volume)));
}
