import { basename } from "node:path";
import {
  recoveryPointName,
  type StorageDriver,
  snapshotName,
  type VolumeId,
  volumeName,
  volumeOf,
} from "../../agent/storage/drivers/index.ts";
import { QuorateError } from "../../lib/errors.ts";
import { readImage, writeImage } from "./images.ts";
import { takeSnapshot } from "./memory-replication.ts";
import type { Pool, StoredSnapshot } from "./pool.ts";
import type { PoolAccess } from "./pool-access.ts";

type SnapshotAccess = NonNullable<StorageDriver["snapshots"]>;

/** Part of the name of each temporary clone through which a snapshot is read. The leak check searches for it. */
export const OPEN = "/open-";

/** Reads and restores simulated snapshots. As on ZFS, each reader has a clone, which blocks the snapshot's deletion. */
export class MemorySnapshots implements SnapshotAccess {
  readonly #access: PoolAccess;

  constructor(access: PoolAccess) {
    this.#access = access;
  }

  async open(id: VolumeId, snapshotName: string, user: string): Promise<string> {
    const pool = await this.#access.change();
    const path = viewOf(this.#access.pool, id, user);
    if (pool.clones.has(path)) return path;
    const snapshot = snapshotNamed(pool, id, snapshotName);
    pool.clones.set(path, snapshot.id);
    writeImage(this.#access, path, snapshot);
    return path;
  }

  async close(id: VolumeId, user: string): Promise<void> {
    (await this.#access.read()).clones.delete(viewOf(this.#access.pool, id, user));
    this.#access.files.remove(viewOf(this.#access.pool, id, user));
  }

  async opened(user: string): Promise<VolumeId[]> {
    const { clones } = await this.#access.read();
    return [...clones.keys()]
      .filter((view) => view.includes(OPEN) && view.endsWith(`.${user}`))
      .flatMap((view) => volumeOf(view.slice(view.indexOf(OPEN) + OPEN.length, view.lastIndexOf("."))) ?? []);
  }

  async restore(id: VolumeId, { version, keptAt, signal }: Parameters<SnapshotAccess["restore"]>[1]): Promise<void> {
    this.#keep(await this.#access.allocate(), id, keptAt);
    await this.#access.copy(signal);
    const pool = await this.#access.allocate();
    const volume = pool.get(id);
    volume.content = pool.world.onRestored(pool.node, volume, snapshotNamed(pool, id, version).content);
  }

  /** Replaces a volume's content with an image or a recovery point. The old content becomes a recovery point. */
  async replace(id: VolumeId, source: string, wallMs: number): Promise<void> {
    await this.#access.copy();
    const pool = await this.#access.allocate();
    const [volume, point] = [pool.get(id), pool.recoveryPoints.get(basename(source))];
    const { content } = point?.kept ?? readImage(this.#access, source);
    this.#keep(pool, id, wallMs);
    // If the source is an image, record that a snapshot or backup was restored. If it is a recovery point, record
    // nothing: the guest only gets its own writes back after a live migration.
    volume.content = point === undefined ? pool.world.onRestored(pool.node, volume, content) : content;
  }

  async link(to: VolumeId, guest: string, id: VolumeId, snapshotName: string): Promise<void> {
    const pool = await this.#access.allocate();
    if (pool.find(to) !== undefined) return;
    const { id: origin, content, sizeBytes } = snapshotNamed(pool, id, snapshotName);
    pool.put({ id: { vmid: to.vmid, volume: to.volume }, guest, content, sizeBytes, snapshots: [] });
    pool.clones.set(volumeName(to), origin);
  }

  /** Saves the volume's current content as a recovery point. */
  #keep(pool: Pool, id: VolumeId, wallMs: number): void {
    const name = recoveryPointName(id, wallMs);
    if (pool.recoveryPoints.has(name)) return;
    const volume = pool.get(id);
    const taken = new Set(volume.snapshots.map((snapshot) => snapshot.name));
    pool.clones.set(name, takeSnapshot(pool, volume, snapshotName(`${id.vmid}-0`, wallMs, taken), wallMs).id);
    pool.recoveryPoints.set(name, {
      name,
      volume: volume.id,
      keptAt: wallMs - (wallMs % 1000),
      guest: volume.guest,
      cause: "Replaced",
      bytes: 1,
      hasForeignData: false,
      kept: { ...volume, snapshots: [] },
    });
  }
}

function viewOf({ storage }: Pool, id: VolumeId, user: string): string {
  return `/${storage}${OPEN}${volumeName(id)}.${user}`;
}

function snapshotNamed(pool: Pool, id: VolumeId, name: string): StoredSnapshot {
  const snapshot = pool.get(id).snapshots.find((each) => each.name === name);
  if (snapshot === undefined) throw new QuorateError("DataMissing", `${volumeName(id)}@${name} is not on ${pool.node}`);
  return snapshot;
}
