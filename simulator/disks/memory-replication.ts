import {
  type Command,
  type CopyMark,
  checkedJobOfSnapshot,
  type ExpectedStream,
  type JobId,
  jobOfSnapshot,
  markUpdates,
  type Observed,
  type ReceiveMetadata,
  type Receiving,
  type ReplicationStorage,
  recoveryPointName,
  type SendStep,
  type Snapshot,
  type SnapshotRef,
  type Stamp,
  type StorageDriver,
  type StoredRecoveryPoint,
  timeInName,
  type VolumeId,
  volumeName,
} from "../../agent/storage/drivers/index.ts";
import { QuorateError } from "../../lib/errors.ts";
import { contentsOf, type Pool, type StoredSnapshot, type Volume } from "./pool.ts";
import type { PoolAccess } from "./pool-access.ts";

/** The snapshot, send and receive operations of the simulated storage driver. */
export class MemoryReplication implements ReplicationStorage {
  readonly #access: PoolAccess;
  readonly #volumes: Pick<StorageDriver, "inspect">;

  constructor(access: PoolAccess, volumes: Pick<StorageDriver, "inspect">) {
    this.#volumes = volumes;
    this.#access = access;
  }

  async atomicSnapshots(): Promise<boolean> {
    return true;
  }

  async snapshot(ids: readonly VolumeId[], name: string, _job: JobId, stamp?: Stamp): Promise<void> {
    const pool = await this.#access.allocate();
    const volumes = ids.map((id) => pool.get(id));
    if (volumes.some(({ snapshots }) => snapshots.some((snapshot) => snapshot.name === name)))
      throw new QuorateError("NameTaken", `a snapshot ${name} exists already`);
    const wallMs = timeInName(name) || this.#access.agent.wallMs();
    for (const volume of volumes) takeSnapshot(pool, volume, name, wallMs).stamp = stamp;
  }

  async stamp(id: VolumeId, stamp: Stamp | undefined, snapshot?: SnapshotRef): Promise<void> {
    const volume = (await this.#access.change()).get(id);
    (snapshot === undefined ? volume : snapshotOf(volume, snapshot)).stamp = stamp;
  }

  async observe(ids: readonly VolumeId[]): Promise<Observed[]> {
    const states = await this.#volumes.inspect(ids);
    return states.map((state) => ({ state, isUnchanged: state.versions.length > 0 && state.writtenBytes === 0 }));
  }

  async isSame(id: VolumeId, earlier: SnapshotRef, later: SnapshotRef): Promise<boolean> {
    const volume = (await this.#access.read()).get(id);
    return snapshotOf(volume, earlier).content === snapshotOf(volume, later).content;
  }

  async becomeCopy(id: VolumeId, job: JobId, newest: SnapshotRef): Promise<void> {
    const pool = await this.#access.change();
    requireBase(pool, id, { from: newest.id, to: newest.id });
    pool.get(id).replicaOf ??= job;
  }

  /** Returns a placeholder command, because `transfers.ts` simulates the stream. */
  send(id: VolumeId, { to }: SendStep): Command {
    return { command: "send", args: [volumeName(id), to.name] };
  }

  async receive(id: VolumeId, stream: ExpectedStream): Promise<Receiving> {
    requireBase(await this.#access.read(), id, stream);
    return {
      command: { command: "receive", args: [volumeName(id)] },
      headBytes: 0,
      check: () => undefined,
      commit: async (arrival) => arrive(await this.#access.allocate(), id, stream, arrival),
      discard: async () => undefined,
    };
  }

  async mark(id: VolumeId, marks: readonly CopyMark[]): Promise<void> {
    mark((await this.#access.change()).get(id), marks);
  }

  async hold(id: VolumeId, job: JobId, names: readonly string[]): Promise<void> {
    for (const { name, heldBy } of (await this.#access.change()).get(id).snapshots)
      if (names.includes(name)) heldBy.add(job);
  }

  async release(id: VolumeId, job: JobId, names: readonly string[]): Promise<void> {
    for (const { name, heldBy } of (await this.#access.read()).find(id)?.snapshots ?? [])
      if (names.includes(name)) heldBy.delete(job);
  }

  async discard(id: VolumeId, job: JobId, old: readonly SnapshotRef[]): Promise<{ kept: string[] }> {
    const pool = await this.#access.change();
    const volume = pool.find(id);
    return { kept: volume === undefined ? [] : discard(pool, volume, job, old) };
  }

  async rollBack(id: VolumeId, job: JobId, to: SnapshotRef): Promise<void> {
    const pool = await this.#access.change();
    const volume = requireCopy(pool.get(id));
    const base = snapshotOf(volume, to);
    const newer = volume.snapshots.filter(({ order }) => order > base.order);
    requireNone(discard(pool, volume, job, newer));
    const { content } = volume;
    volume.content = base.content;
    pool.world.onRemoved(pool.node, id, [content]);
  }

  async rollBackWithRecoveryPoint(
    id: VolumeId,
    job: JobId,
    to: SnapshotRef,
    wallMs: number,
    ranElsewhere = false,
  ): Promise<string> {
    const pool = await this.#access.change();
    const volume = ranElsewhere ? pool.get(id) : requireCopy(pool.get(id));
    const { order, content, sizeBytes } = snapshotOf(volume, to);
    const name = keep(pool, volume, wallMs);
    const snapshots = volume.snapshots.filter((snapshot) => snapshot.order <= order);
    pool.put({ id: volume.id, guest: volume.guest, replicaOf: job, content, sizeBytes, snapshots });
    return name;
  }

  /** Simulated rollbacks are atomic, so there is never one to finish. */
  async finishRecoveryPoint(): Promise<boolean> {
    return false;
  }

  async setAside(id: VolumeId, wallMs: number): Promise<string> {
    const pool = await this.#access.change();
    return keep(pool, pool.get(id), wallMs);
  }

  async remove(id: VolumeId, job: JobId): Promise<void> {
    const pool = await this.#access.change();
    const volume = pool.find(id);
    if (volume === undefined) return;
    if (volume.replicaOf !== job) throw new QuorateError("NotOurs", `${volumeName(id)} is no copy of job ${job}`);
    // Recovery points must survive the volume's removal, so detach them from the snapshots that they were cloned from.
    for (const [name, point] of pool.recoveryPoints)
      if (volumeName(point.volume) === volumeName(id)) pool.clones.delete(name);
    requireNone(discard(pool, volume, job, volume.snapshots));
    pool.volumes.delete(volumeName(id));
    pool.world.onRemoved(pool.node, id, contentsOf(volume));
  }

  failure(error: QuorateError): QuorateError {
    return error;
  }
}

export function takeSnapshot(pool: Pool, volume: Volume, name: string, wallMs: number): StoredSnapshot {
  const { content, sizeBytes } = volume;
  const order = pool.world.next();
  const made = { id: `${order}`, name, createdAt: Math.floor(wallMs / 1000), content, sizeBytes };
  const stored = { ...made, order, heldBy: new Set<JobId>(), newestOn: [] };
  pool.world.snapshots.set(made.id, made);
  volume.snapshots.push(stored);
  return stored;
}

export function snapshotsOf({ id: volume, snapshots }: Volume): Snapshot[] {
  return snapshots.map(({ heldBy, content: _, sizeBytes: _size, newestOn, ...snapshot }) => {
    const job = jobOfSnapshot(volume, snapshot.name);
    return { ...snapshot, holds: heldBy.size, ...(newestOn.length > 0 && { newestOn }), ...(job && { job }) };
  });
}

export function mark(volume: Volume, marks: readonly CopyMark[]): void {
  for (const { version, newestOn } of markUpdates(snapshotsOf(volume), marks))
    snapshotOf(volume, version).newestOn = newestOn;
}

/** Whether the volume has changed since its newest snapshot. */
export function isWritten({ content, snapshots }: Volume): boolean {
  return content !== snapshots.at(-1)?.content;
}

/** Throws unless the volume exactly matches the stream's base, so that a receive never overwrites data. */
function requireBase(pool: Pool, id: VolumeId, { from }: ExpectedStream): void {
  const name = volumeName(id);
  if (from === undefined) {
    if (pool.find(id) !== undefined) throw new QuorateError("NameTaken", `${name} exists already`);
    return;
  }
  const volume = pool.get(id);
  if (volume.snapshots.at(-1)?.id !== from) throw new QuorateError("Diverged", `${name} does not end with the base`);
  if (isWritten(volume)) throw new QuorateError("TargetModified", `${name} was written after the base`);
}

function arrive(
  pool: Pool,
  id: VolumeId,
  stream: ExpectedStream,
  { job, guest, marks = [], stamp }: ReceiveMetadata,
): void {
  requireBase(pool, id, stream);
  const snapshot = pool.world.snapshots.get(stream.to);
  if (snapshot === undefined) throw new QuorateError("StreamBroken", `no snapshot has the id ${stream.to}`);
  const { content, name, sizeBytes } = snapshot;
  const volume =
    pool.find(id) ?? pool.put({ id: { vmid: id.vmid, volume: id.volume }, content, sizeBytes, snapshots: [] });
  const heldBy = new Set([jobOfSnapshot(id, name) ?? job]);
  volume.snapshots.push({ ...snapshot, order: pool.world.next(), heldBy, newestOn: [], stamp });
  Object.assign(volume, { content, sizeBytes, replicaOf: job, guest: guest ?? volume.guest });
  mark(volume, marks);
}

/**
 * Destroys the snapshots `old`, unless another ReplicationJob holds them or a clone depends on them.
 * @returns the names of the snapshots that remain
 */
function discard(pool: Pool, volume: Volume, job: JobId, old: readonly SnapshotRef[]): string[] {
  const named = old.flatMap(({ id, name }) => {
    const maker = checkedJobOfSnapshot(volume.id, name);
    const snapshot = volume.snapshots.find((each) => each.name === name);
    if (snapshot !== undefined && snapshot.id !== id) throw new QuorateError("NotOurs", `${name} has another id`);
    return snapshot === undefined ? [] : [{ snapshot, maker }];
  });
  for (const { snapshot, maker } of named) for (const holder of [maker, job]) snapshot.heldBy.delete(holder);
  const origins = new Set(pool.clones.values());
  const gone = named.map(({ snapshot }) => snapshot).filter(({ id, heldBy }) => heldBy.size === 0 && !origins.has(id));
  volume.snapshots = volume.snapshots.filter((snapshot) => !gone.includes(snapshot));
  const contents = gone.map(({ content }) => content);
  pool.world.onRemoved(pool.node, volume.id, contents);
  return named.filter(({ snapshot }) => !gone.includes(snapshot)).map(({ snapshot }) => snapshot.name);
}

/** Turns the volume into a recovery point. @returns its name */
export function keep(
  pool: Pool,
  volume: Volume,
  wallMs: number,
  given?: Pick<StoredRecoveryPoint, "cause" | "successor">,
): string {
  const { id, guest, replicaOf } = volume;
  const name = recoveryPointName(id, wallMs);
  if (pool.recoveryPoints.has(name)) throw new QuorateError("NameTaken", `${name} exists already`);
  const cause = replicaOf === undefined ? "NodeLost" : "NewerCopy";
  const keptAt = wallMs - (wallMs % 1000);
  pool.recoveryPoints.set(name, {
    name,
    volume: id,
    keptAt,
    guest,
    cause,
    ...given,
    bytes: 1,
    hasForeignData: false,
    kept: volume,
  });
  pool.volumes.delete(volumeName(id));
  return name;
}

function snapshotOf(volume: Volume, { id, name }: SnapshotRef): StoredSnapshot {
  const snapshot = volume.snapshots.find((each) => each.id === id);
  if (snapshot === undefined) throw new QuorateError("DataMissing", `${volumeName(volume.id)} has no ${name}`);
  return snapshot;
}

function requireCopy(volume: Volume): Volume {
  if (volume.replicaOf !== undefined) return volume;
  throw new QuorateError("NotOurs", `${volumeName(volume.id)} is a guest's own disk`);
}

function requireNone(held: readonly string[]): void {
  if (held.length > 0) throw new QuorateError("Locked", `${held.join(", ")} is held by somebody else`);
}
