import type { VolumeId } from "../../agent/storage/drivers/index.ts";
import type { Pool, Volume } from "./pool.ts";
import { type Content, isOneMoment, isTorn } from "./records.ts";

/** Finds the disks that guests use on one host. During a storage move a volume exists twice, and only one is in use. */
export class PlacedDisks {
  readonly poolOf: (id: VolumeId) => Pool;

  constructor(poolOf: (id: VolumeId) => Pool) {
    this.poolOf = poolOf;
  }

  find(id: VolumeId): Volume | undefined {
    return this.poolOf(id).find(id);
  }

  /**
   * The content that a guest would start from on this host: its own disks, or the newest snapshot (`name`) that the
   * copies of all its volumes share. Undefined if the volumes are missing, inconsistent or in their first transfer.
   */
  startable(ids: readonly VolumeId[]): { readonly content: Content; readonly name?: string } | undefined {
    const volumes = ids.flatMap((id) => this.find(id) ?? []);
    const [first] = volumes;
    if (first === undefined || volumes.length < ids.length) return undefined;
    if (volumes.every(({ replicaOf }) => replicaOf === undefined)) return isOneMoment(volumes) ? first : undefined;
    if (volumes.some(hasJustBegun)) return undefined;
    const named = (name: string) =>
      volumes.flatMap(({ snapshots }) => snapshots.find((each) => each.name === name) ?? []);
    const newest = first.snapshots.findLast(({ name }) => named(name).length === volumes.length);
    return newest && !named(newest.name).some(({ content, stamp }) => isTorn(content) || stamp?.interim)
      ? newest
      : undefined;
  }
}

/** A first transfer passes through the snapshots of users and Backups, which may have no stamp that shows it. */
function hasJustBegun({ replicaOf, snapshots }: Volume): boolean {
  return replicaOf !== undefined && snapshots.every(({ name, stamp }) => !stamp && /-(user|backup)-/.test(name));
}
