import { randomUUID } from "node:crypto";
import { QuorateError } from "../../../../lib/errors.ts";
import type { VolumeState } from "../driver.ts";
import { checkedJob, checkedJobOfSnapshot, type JobId, jobOfSnapshot, type VolumeId } from "../names.ts";
import type {
  Command,
  ExpectedStream,
  Observed,
  Receiving,
  ReplicationStorage,
  SendStep,
} from "../replication-storage.ts";
import type { CopyMark, SnapshotRef } from "../snapshot.ts";
import type { Stamp } from "../stamp.ts";
import { type BtrfsCli, btrfsFailure } from "./btrfs-cli.ts";
import { receive, requireEndsWith } from "./btrfs-receive.ts";
import type { BtrfsRecoveryPoints } from "./btrfs-recovery-points.ts";
import {
  BtrfsVolume,
  holdsForeignData,
  type StoredSnapshot,
  type VolumeRecord,
  withMarks,
  withSnapshot,
} from "./btrfs-volume.ts";

/** Replication on btrfs. A snapshot's id is its UUID on the node that took it, and its received UUID on copies. */
export class BtrfsReplication implements ReplicationStorage {
  readonly #btrfs: BtrfsCli;
  readonly #path: string;
  readonly #recoveryPoints: BtrfsRecoveryPoints;

  constructor(btrfs: BtrfsCli, path: string, kept: BtrfsRecoveryPoints) {
    this.#btrfs = btrfs;
    this.#path = path;
    this.#recoveryPoints = kept;
  }

  async atomicSnapshots(): Promise<boolean> {
    return false;
  }

  async snapshot(
    ids: readonly VolumeId[],
    name: string,
    job: JobId,
    stamp?: Stamp,
    _newestOn?: string,
    onTaken?: () => void,
  ): Promise<void> {
    if (ids.some((id) => jobOfSnapshot(id, name) !== job))
      throw new QuorateError("NotOurs", `snapshot ${JSON.stringify(name)} is not named after job ${job}`);
    let left = ids.length;
    const take = (volume: BtrfsVolume) =>
      volume.change(async (record) => {
        await this.#btrfs.snapshot(volume.live, volume.version(name));
        if (--left === 0) onTaken?.();
        const { uuid } = await this.#btrfs.show(volume.version(name));
        return withSnapshot(record, { id: uuid, name, heldBy: [], stamp });
      });
    // Concurrent snapshots can share one btrfs transaction, which shortens the guest's pause.
    const takes = ids.map((id) => this.#volume(id)).map(take);
    await Promise.allSettled(takes);
    await Promise.all(takes);
  }

  flush(): Promise<void> {
    return this.#btrfs.sync(this.#path);
  }

  stamp(id: VolumeId, stamp: Stamp | undefined, snapshot?: SnapshotRef): Promise<void> {
    const volume = this.#volume(id);
    return volume.change((record) => {
      if (snapshot === undefined) return { ...record, stamp };
      const stamped = upTo(volume, record, snapshot).at(-1);
      return { ...record, versions: record.versions.map((each) => (each === stamped ? { ...each, stamp } : each)) };
    });
  }

  async observe(ids: readonly VolumeId[]): Promise<Observed[]> {
    const btrfs = this.#btrfs;
    const states = await Promise.all(ids.map((id) => this.#volume(id).state()));
    await btrfs.sync(this.#path);
    const observe = async (state: VolumeState) => {
      const [volume, newest] = [this.#volume(state.id), state.versions.at(-1)];
      if (newest === undefined || state.replicaOf !== undefined) return { state, isUnchanged: false };
      const [live, last] = [await btrfs.show(volume.live), await btrfs.show(volume.version(newest.name))];
      // Compare btrfs generations. A snapshot ends a transaction, so any later write has a higher generation.
      return { state, isUnchanged: live.changed <= last.created };
    };
    return Promise.all(states.map(observe));
  }

  async isSame(id: VolumeId, earlier: SnapshotRef, later: SnapshotRef): Promise<boolean> {
    const volume = this.#volume(id);
    const [from, to] = [volume.version(earlier.name), volume.version(later.name)];
    const how = { isReadOnly: true, isFileSystem: (await volume.read())?.isFileSystem };
    return (await this.#btrfs.writtenBytes(to, from, volume.staging("compare"), how)) === 0;
  }

  becomeCopy(id: VolumeId, job: JobId, newest: SnapshotRef): Promise<void> {
    const volume = this.#volume(id);
    return volume.change(async (record) => {
      if (record.replicaOf !== undefined) return record;
      if (record.versions.at(-1)?.id !== newest.id)
        throw new QuorateError(
          "TargetModified",
          `${volume.path} has a snapshot after ${newest.name}, so it is no copy`,
        );
      await requireEndsWith(this.#btrfs, volume, record, newest.id);
      return { ...record, replicaOf: checkedJob(job, id.vmid) };
    });
  }

  send(id: VolumeId, { from, to }: SendStep): Command {
    const volume = this.#volume(id);
    const base = from === undefined ? [] : ["-p", volume.version(from.name)];
    return { command: "btrfs", args: ["send", "-q", ...base, volume.version(to.name)] };
  }

  receive(id: VolumeId, stream: ExpectedStream): Promise<Receiving> {
    return receive(this.#btrfs, this.#path, id, stream);
  }

  mark(id: VolumeId, marks: readonly CopyMark[]): Promise<void> {
    return this.#volume(id).change((record) => withMarks(id, record, marks));
  }

  hold(id: VolumeId, job: JobId, names: readonly string[]): Promise<void> {
    return this.#changeHolds(id, names, (heldBy) => [...new Set([...heldBy, checkedJob(job, id.vmid)])]);
  }

  release(id: VolumeId, job: JobId, names: readonly string[]): Promise<void> {
    return this.#changeHolds(id, names, (heldBy) => heldBy.filter((holder) => holder !== job));
  }

  async holdsOn(id: VolumeId, names: readonly string[]): Promise<{ name: string; job: JobId }[]> {
    const { versions } = await this.#volume(id).require();
    return versions.flatMap(({ name, heldBy }) => (names.includes(name) ? heldBy.map((job) => ({ name, job })) : []));
  }

  async discard(id: VolumeId, job: JobId, refs: readonly SnapshotRef[]): Promise<{ kept: string[] }> {
    for (const { name } of refs) checkedJobOfSnapshot(id, name);
    const unwanted = new Map(refs.map((ref) => [ref.name, ref.id]));
    const kept: string[] = [];
    const rest = (snapshot: StoredSnapshot): StoredSnapshot[] => {
      const { name } = snapshot;
      if (!unwanted.has(name)) return [snapshot];
      if (unwanted.get(name) !== snapshot.id)
        throw new QuorateError(
          "NotOurs",
          `${name} has UUID ${snapshot.id}, not ${unwanted.get(name)}; it is left alone`,
        );
      const heldBy = snapshot.heldBy.filter((holder) => holder !== job && holder !== jobOfSnapshot(id, name));
      if (heldBy.length === 0) return [];
      kept.push(name);
      return [{ ...snapshot, heldBy }];
    };
    await this.#volume(id).change((record) => ({ ...record, versions: record.versions.flatMap(rest) }));
    if ((await this.#volume(id).read())?.isFileSystem) await this.#btrfs.removeStaleQuotas(this.#path);
    return { kept };
  }

  rollBack(id: VolumeId, _job: JobId, to: SnapshotRef): Promise<void> {
    const volume = this.#volume(id);
    return volume.change((record) => ({ ...requireCopy(volume, record), versions: upTo(volume, record, to) }));
  }

  async rollBackWithRecoveryPoint(
    id: VolumeId,
    job: JobId,
    to: SnapshotRef,
    wallMs: number,
    ranElsewhere = false,
  ): Promise<string> {
    const volume = this.#volume(id);
    const replicaOf = checkedJob(job, id.vmid);
    let kept = "";
    await volume.change(async (record) => {
      const { tookOverAt: _, ...rest } = ranElsewhere ? record : requireCopy(volume, record);
      const versions = upTo(volume, record, to);
      kept = await this.#recoveryPoints.make(volume, record, versions.at(-1), wallMs);
      return { ...rest, incarnation: randomUUID(), replicaOf, versions };
    });
    return kept;
  }

  /**
   * Always false: on btrfs, an interrupted `rollBackWithRecoveryPoint` leaves the volume in place and is simply
   * repeated.
   */
  async finishRecoveryPoint(): Promise<boolean> {
    return false;
  }

  async setAside(id: VolumeId, wallMs: number): Promise<string> {
    const volume = this.#volume(id);
    const kept = await this.#recoveryPoints.make(volume, await volume.require(), undefined, wallMs);
    await volume.destroy();
    return kept;
  }

  async remove(id: VolumeId, job: JobId): Promise<void> {
    const volume = this.#volume(id);
    const record = await volume.read();
    for (const purpose of ["receive", "remove"] as const) await this.#btrfs.destroy(volume.staging(purpose));
    if (record === undefined) return;
    if (record.replicaOf !== job)
      throw new QuorateError("NotOurs", `${volume.path} is no copy of job ${job}; left alone`);
    if (await holdsForeignData(this.#btrfs.host, id, volume.path))
      throw new QuorateError("NotOurs", `${volume.path} holds something that no job has made; left alone`);
    // This no-op update is a safety check: it throws if the copy has writes that are in none of its snapshots.
    await volume.change((same) => same);
    await volume.destroy();
  }

  async usedBytes(id: VolumeId): Promise<number> {
    const { path } = this.#volume(id);
    return (await this.#btrfs.host.folders.isThere(path)) ? this.#btrfs.usedBytes(path) : 0;
  }

  failure(error: QuorateError): QuorateError {
    return btrfsFailure(error);
  }

  #changeHolds(id: VolumeId, names: readonly string[], next: (heldBy: readonly JobId[]) => JobId[]): Promise<void> {
    const changed = (snapshot: StoredSnapshot) =>
      names.includes(snapshot.name) ? { ...snapshot, heldBy: next(snapshot.heldBy) } : snapshot;
    return this.#volume(id).change((record) => ({ ...record, versions: record.versions.map(changed) }));
  }

  #volume(id: VolumeId): BtrfsVolume {
    return new BtrfsVolume(this.#btrfs, this.#path, id);
  }
}

function requireCopy({ path }: BtrfsVolume, record: VolumeRecord): VolumeRecord {
  if (record.replicaOf !== undefined) return record;
  throw new QuorateError("NotOurs", `${path} is no copy but a guest's own data; it is left as it is`);
}

function upTo({ path }: BtrfsVolume, { versions }: VolumeRecord, to: SnapshotRef): StoredSnapshot[] {
  const index = versions.findIndex(({ id }) => id === to.id);
  if (index >= 0) return versions.slice(0, index + 1);
  throw new QuorateError("DataMissing", `${path} has no snapshot ${to.name} (UUID ${to.id}) to go back to`);
}
