import type { VolumeState } from "./driver.ts";
import { ownerId } from "./names.ts";

/** The highest mirror epoch in the volumes' snapshots, or 0. Ignores snapshots that a cloned guest has inherited. */
export function mirrorEpochOn(volumes: readonly Pick<VolumeState, "id" | "versions">[]): number {
  return volumes
    .flatMap(({ id, versions }) => versions.filter(({ job }) => job === ownerId(id.vmid, "mirror")))
    .reduce((most, { stamp }) => Math.max(most, stamp?.epoch ?? 0), 0);
}
