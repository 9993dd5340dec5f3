import {
  type ActiveVolume,
  type FoundVolume,
  marksOfTakeOver,
  type RecoveryPointStorage,
  type ReplicationStorage,
  requireGuest,
  type StorageDriver,
  type VolumeId,
  type VolumeState,
  volumeName,
} from "../../agent/storage/drivers/index.ts";
import type { StorageState } from "../../crds/index.ts";
import { QuorateError } from "../../lib/errors.ts";
import { readImage } from "./images.ts";
import { isWritten, keep, MemoryReplication, mark, snapshotsOf } from "./memory-replication.ts";
import { MemorySnapshots } from "./memory-snapshots.ts";
import { contentsOf, pathOf, type Volume } from "./pool.ts";
import type { PoolAccess } from "./pool-access.ts";

type NewVolume = Parameters<StorageDriver["ensureVolume"]>[1];

const POOL_BYTES = 2 ** 40;
const RECORD_BYTES = 4096;

/** The storage driver of a simulated host. It behaves like ZFS without bookmarks and resumable streams. */
export class MemoryStorage implements StorageDriver {
  readonly name: string;
  readonly type = "Memory";
  readonly shared = false;
  readonly replication: ReplicationStorage;
  readonly recoveryPoints: RecoveryPointStorage;
  readonly snapshots: MemorySnapshots;
  readonly #access: PoolAccess;

  constructor(access: PoolAccess, onRetire?: (id: VolumeId) => void) {
    this.name = access.pool.storage;
    this.#access = access;
    this.replication = new MemoryReplication(access, this);
    this.snapshots = new MemorySnapshots(access);
    this.recoveryPoints = recoveryPointStorage(access, this.snapshots, onRetire);
  }

  async ensureVolume(id: VolumeId, { guest, image, sizeBytes }: NewVolume): Promise<{ path: string }> {
    await this.requireGuest(id, guest);
    if (image !== undefined) await this.#access.copy();
    const pool = await this.#access.allocate();
    const content = image === undefined ? undefined : readImage(this.#access, image).content;
    requireOwn(pool.find(id) ?? pool.put({ id: idOf(id), guest, content, sizeBytes, snapshots: [] }));
    return { path: pathOf(this.name, volumeName(id)) };
  }

  async requireGuest(id: VolumeId, guest: string | undefined): Promise<void> {
    requireGuest(volumeName(id), (await this.#access.read()).find(id)?.guest, guest, "adopt it");
  }

  async activate(id: VolumeId, guest?: string): Promise<ActiveVolume> {
    await this.requireGuest(id, guest);
    const volume = (await this.#access.change()).get(id);
    if (volume.replicaOf !== undefined) {
      mark(volume, marksOfTakeOver(snapshotsOf(volume)));
      volume.tookOverAt = volume.snapshots.at(-1)?.order;
      volume.replicaOf = undefined;
    }
    volume.guest ??= guest;
    return { path: pathOf(this.name, volumeName(id)), direct: false };
  }

  async grow(id: VolumeId, sizeBytes: number): Promise<boolean> {
    const volume = (await this.#access.read()).get(id);
    requireOwn(volume);
    if (volume.sizeBytes >= sizeBytes) return false;
    await this.#access.change();
    volume.sizeBytes = sizeBytes;
    return true;
  }

  async destroy(id: VolumeId): Promise<void> {
    const pool = await this.#access.change();
    const volume = pool.find(id);
    if (volume === undefined) return;
    if (volume.snapshots.some((snapshot) => [...pool.clones.values()].includes(snapshot.id)))
      throw new QuorateError("Locked", `a clone depends on ${volumeName(id)}`);
    pool.volumes.delete(volumeName(id));
    pool.clones.delete(volumeName(id));
    pool.world.onRemoved(pool.node, id, contentsOf(volume));
  }

  async deactivate(): Promise<void> {
    await this.#access.change();
  }

  async health(): Promise<StorageState> {
    return this.#access.pool.state;
  }

  async list(): Promise<FoundVolume[]> {
    return [...(await this.#access.read()).volumes.values()].map(found);
  }

  async changeOwner(id: VolumeId, from: readonly string[], to: string): Promise<boolean> {
    const volume = (await this.#access.change()).find(id);
    if (volume?.guest === undefined || !from.includes(volume.guest)) return false;
    volume.guest = to;
    return true;
  }

  async inspect(ids: readonly VolumeId[]): Promise<VolumeState[]> {
    const pool = await this.#access.read();
    return ids.map((id) => {
      const volume = pool.find(id);
      if (volume === undefined) return { id, exists: false, versions: [] };
      const { incarnation, tookOverAt, stamp, replicaOf } = volume;
      return {
        ...found(volume),
        id,
        exists: true,
        versions: snapshotsOf(volume),
        incarnation,
        ...(replicaOf === undefined && { stamp }),
        writtenBytes: isWritten(volume) ? RECORD_BYTES : 0,
        ...(tookOverAt !== undefined && { tookOverAt }),
      };
    });
  }
}

function recoveryPointStorage(
  access: PoolAccess,
  snapshots: MemorySnapshots,
  onRetire?: (id: VolumeId) => void,
): RecoveryPointStorage {
  const unsupported = async () => {
    throw new QuorateError("NotSupported", "no simulated administrator promotes or inspects data");
  };
  return {
    list: async () => [...(await access.read()).recoveryPoints.values()].map(({ kept: _, ...point }) => point),
    poolBytes: async () => POOL_BYTES,
    replace: (id, source, wallMs) => snapshots.replace(id, source, wallMs),
    retire: async (id, wallMs, successor) => {
      onRetire?.(id);
      const pool = await access.change();
      const volume = pool.find(id);
      if (volume === undefined) return;
      keep(pool, volume, wallMs, { cause: "Moved", successor });
      pool.clones.delete(volumeName(id));
    },
    show: unsupported,
    open: async (name) => ({ path: pathOf(access.pool.storage, name) }),
    close: async () => undefined,
    destroy: async (name) => {
      const pool = await access.change();
      const { kept } = pool.recoveryPoints.get(name) ?? {};
      pool.recoveryPoints.delete(name);
      pool.clones.delete(name);
      if (kept !== undefined) pool.world.onRemoved(pool.node, kept.id, contentsOf(kept));
    },
  };
}

function found({ id, guest, replicaOf }: Volume): FoundVolume {
  return { id, ...(guest !== undefined && { guest }), ...(replicaOf !== undefined && { replicaOf }) };
}

function requireOwn({ id, replicaOf }: Volume): void {
  if (replicaOf !== undefined)
    throw new QuorateError("VolumeIsReplica", `${volumeName(id)} is the target of job ${replicaOf}`);
}

function idOf({ vmid, volume }: VolumeId): VolumeId {
  return { vmid, volume };
}
