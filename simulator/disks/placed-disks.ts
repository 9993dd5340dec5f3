import type { VolumeId } from "../../agent/storage/drivers/index.ts";
import type { Pool, Volume } from "./pool.ts";
import { type Content, isOneMoment, isTorn } from "./records.ts";

/**
 * The disks of one host that a guest uses, or would use. During a storage move the host has a volume twice, and only
 * one counts.
 */
export class PlacedDisks {
  readonly poolOf: (id: VolumeId) => Pool;

  constructor(poolOf: (id: VolumeId) => Pool) {
    this.poolOf = poolOf;
  }

  find(id: VolumeId): Volume | undefined {
    return this.poolOf(id).find(id);
  }

  /**
   * The newest state that all these volumes have, with the name of its snapshot if they are copies. Undefined: a guest
   * with them cannot start here.
   */
  startable(ids: readonly VolumeId[]): { readonly content: Content; readonly name?: string } | undefined {
    const volumes = ids.flatMap((id) => this.find(id) ?? []);
    const [first] = volumes;
    if (first === undefined || volumes.length < ids.length) return undefined;
    if (volumes.every(({ replicaOf }) => replicaOf === undefined)) return isOneMoment(volumes) ? first : undefined;
    const named = (name: string) =>
      volumes.flatMap(({ snapshots }) => snapshots.find((each) => each.name === name) ?? []);
    const newest = first.snapshots.findLast(({ name }) => named(name).length === volumes.length);
    return newest && !named(newest.name).some(({ content }) => isTorn(content)) ? newest : undefined;
  }
}
