/**
 * A guest may fail over to a copy that predates the last snapshots of a recently added volume. Another copy, or the disk on its former host, then shares a snapshot with the other
 * volumes, but none with this one. Its data belong to the ended history, so it becomes a recovery point, and the volume is sent in full.
 */
import type { VolumeState } from "../storage/index.ts";
import { planVolume } from "./planner.ts";

/** Whether a volume on the target lacks a snapshot of another. Only then is it worth inspecting the source. */
export function hasAddedVolume(copies: readonly VolumeState[]): boolean {
  const names = copies.flatMap(({ versions }) => versions.map(({ name }) => name));
  return copies.some((copy) => copy.exists && names.some((name) => !has(copy, name)));
}

/** For a copy without a common snapshot: whether it was added after the base of another volume of the same guest. */
export function isAddedAfterBase(
  copy: VolumeState,
  disks: readonly VolumeState[],
  copies: readonly VolumeState[],
): boolean {
  // Other software made it.
  if (copy.replicaOf === undefined && copy.guest === undefined) return false;
  return copies.some((other, i) => {
    const plan = disks[i] && other.guest === copy.guest ? planVolume(disks[i], other) : undefined;
    return plan?.kind === "incremental" && !has(copy, plan.base.name);
  });
}

function has({ versions }: VolumeState, name: string): boolean {
  return versions.some((version) => version.name === name);
}
