import type { Clock } from "../../../lib/clock.ts";
import { type Observed, type ReplicationStorage, type VolumeRef, volumeName } from "../../storage/drivers/index.ts";

export interface Surveyed {
  /** When the check for disk writes began. An unchanged disk proves its copy current only up to this time. */
  readonly wallMs: number;
  readonly disks: readonly Observed[];
}

/**
 * Detects which volumes have new writes to replicate. The jobs of many idle guests share one instance, so that each
 * storage is queried only once.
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

  /**
   * Checks whether each of a guest's volumes was written after its newest snapshot.
   * @returns undefined if that is unknown for a volume, or if the volumes' newest snapshots have different names
   */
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
    // Discard the volumes' states if another job took a snapshot while they were being read. They could hide recent
    // writes, and an outdated copy would be stamped as current.
    const newest = new Set(disks.map(({ state }) => state.versions.at(-1)?.name));
    return newest.size === 1 ? { wallMs: this.#wallMs, disks } : undefined;
  }

  async #observe(name: string, storage: ReplicationStorage | undefined): Promise<Map<string, Observed>> {
    const ids = new Map(this.#volumes.filter((ref) => ref.storage === name).map((ref) => [volumeName(ref), ref]));
    // This query covers many guests' volumes. Ignore its failure: each ReplicationJob then queries its own.
    const observed = await storage?.observe?.([...ids.values()]).catch(() => []);
    return new Map(observed?.map((disk) => [volumeName(disk.state.id), disk]));
  }
}
