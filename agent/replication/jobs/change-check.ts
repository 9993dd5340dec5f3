import type { Clock } from "../../../lib/clock.ts";
import { type Observed, type ReplicationStorage, type VolumeRef, volumeName } from "../../storage/drivers/index.ts";

export interface Surveyed {
  /** A time before every storage was read. A run must not report its copy as current beyond it. */
  readonly wallMs: number;
  readonly disks: readonly Observed[];
}

/**
 * One check of each storage for changed volumes, shared by the runs of many idle guests. The first run that needs a
 * storage reads it for all.
 */
export class ChangeCheck {
  readonly #clock: Clock;
  readonly #volumes: readonly VolumeRef[];
  readonly #storages = new Map<string, Promise<Map<string, Observed>>>();
  #wallMs: number | undefined;

  constructor(clock: Clock, volumes: readonly VolumeRef[]) {
    this.#clock = clock;
    this.#volumes = volumes;
  }

  /** The state of one guest's volumes. Undefined if one was not checked, or their newest snapshots differ. */
  async of(
    volumes: readonly VolumeRef[],
    storageOf: (volume: VolumeRef) => ReplicationStorage | undefined,
  ): Promise<Surveyed | undefined> {
    this.#wallMs ??= this.#clock.wallMs();
    const disks: Observed[] = [];
    for (const ref of volumes) {
      const observing = this.#storages.get(ref.storage) ?? this.#observe(ref.storage, storageOf(ref));
      this.#storages.set(ref.storage, observing);
      const disk = (await observing).get(volumeName(ref));
      if (disk === undefined) return undefined;
      disks.push(disk);
    }
    // Names differ if another job took a snapshot between two reads. The copy must not rank above that newer snapshot.
    const newest = new Set(disks.map(({ state }) => state.versions.at(-1)?.name));
    return newest.size === 1 ? { wallMs: this.#wallMs, disks } : undefined;
  }

  async #observe(name: string, storage: ReplicationStorage | undefined): Promise<Map<string, Observed>> {
    const ids = new Map(this.#volumes.filter((ref) => ref.storage === name).map((ref) => [volumeName(ref), ref]));
    // One damaged volume must not fail the runs of other guests. Each run then reads its own.
    const observed = await storage?.observe?.([...ids.values()]).catch(() => []);
    return new Map(observed?.map((disk) => [volumeName(disk.state.id), disk]));
  }
}
