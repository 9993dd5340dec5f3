import type { VolumeState } from "./driver.ts";
import { ownerId } from "./names.ts";

/**
 * The highest epoch in the snapshots of the volumes' own mirror; 0 without one. Those that a clone inherited do not
 * count.
 */
export function mirrorEpochOn(volumes: readonly Pick<VolumeState, "id" | "versions">[]): number {
  return volumes
    .flatMap(({ id, versions }) => versions.filter(({ job }) => job === ownerId(id.vmid, "mirror")))
    .reduce((most, { stamp }) => Math.max(most, stamp?.epoch ?? 0), 0);
}
