import { classify, QuorateError } from "../../../errors.ts";
import type { StorageDriver, VolumeState } from "../driver.ts";
import { checkedJob, checkedMaker, type JobId, snapshotJob, type VolumeId } from "../names.ts";
import type { Command, Receiving, ReplicationStorage, Step, StreamOf } from "../replication-storage.ts";
import type { CopyMark, VersionRef } from "../version.ts";
import { requireVersion, ZfsBranches } from "./zfs-branches.ts";
import { type ZfsCli, zfsFailure } from "./zfs-cli.ts";
import { ZfsHolds } from "./zfs-holds.ts";
import { markCommands } from "./zfs-marks.ts";
import { datasetOf } from "./zfs-names.ts";
import { ZfsReceiver } from "./zfs-receive.ts";
import { ZfsStaging } from "./zfs-staging.ts";

/** Replication on ZFS. Never uses `-F`, so a receive fails rather than destroy anything. */
export class ZfsReplication implements ReplicationStorage {
  readonly #zfs: ZfsCli;
  readonly #dataset: string;
  readonly #volumes: Pick<StorageDriver, "inspect" | "deactivate">;
  readonly #holds: ZfsHolds;
  readonly #branches: ZfsBranches;
  readonly #receiver: ZfsReceiver;

  constructor(parts: {
    readonly zfs: ZfsCli;
    readonly dataset: string;
    readonly volumes: Pick<StorageDriver, "inspect" | "deactivate">;
  }) {
    this.#zfs = parts.zfs;
    this.#dataset = parts.dataset;
    this.#volumes = parts.volumes;
    this.#holds = new ZfsHolds(this.#zfs);
    const staging = new ZfsStaging(this.#zfs, this.#holds, this.#dataset);
    this.#branches = new ZfsBranches({ ...parts, holds: this.#holds, staging });
    this.#receiver = new ZfsReceiver({ ...parts, holds: this.#holds, staging, branches: this.#branches });
  }

  async atomicSnapshots(): Promise<boolean> {
    return (await this.#zfs.features()).atomicSnapshots;
  }

  async snapshot(ids: readonly VolumeId[], name: string, job: JobId): Promise<void> {
    for (const id of ids) checkedJob(job, id.vmid);
    if (snapshotJob(name) !== job) throw notOurs(`snapshot ${JSON.stringify(name)} is not named after job ${job}`);
    const snapshots = ids.map((id) => `${this.#of(id)}@${name}`);
    if (await this.atomicSnapshots()) await this.#zfs.change("snapshot", ...snapshots);
    else for (const snapshot of snapshots) await this.#zfs.change("snapshot", snapshot);
  }

  send(id: VolumeId, { from, to }: Step): Command {
    checkedMaker(id, to.name);
    const snapshot = `${this.#of(id)}@${to.name}`;
    if (from === undefined) return { command: "zfs", args: ["send", snapshot] };
    return { command: "zfs", args: ["send", "-i", `@${checkedSnapshot(from.name)}`, snapshot] };
  }

  receive(id: VolumeId, stream: StreamOf): Promise<Receiving> {
    return this.#receiver.receive(id, stream);
  }

  async mark(id: VolumeId, marks: readonly CopyMark[]): Promise<void> {
    const { versions } = await this.#inspect(id);
    for (const command of markCommands(this.#of(id), versions, marks)) await this.#zfs.change(...command);
  }

  async hold(id: VolumeId, job: JobId, names: readonly string[]): Promise<void> {
    checkedJob(job, id.vmid);
    for (const name of names) await this.#holds.hold(job, `${this.#of(id)}@${checkedSnapshot(name)}`);
  }

  async release(id: VolumeId, job: JobId, names: readonly string[]): Promise<void> {
    checkedJob(job, id.vmid);
    const { versions } = await this.#inspect(id);
    for (const { name, holds } of versions)
      if (holds > 0 && names.includes(name)) await this.#holds.release(job, `${this.#of(id)}@${name}`);
  }

  async discard(id: VolumeId, job: JobId, refs: readonly VersionRef[]): Promise<{ kept: string[] }> {
    checkedJob(job, id.vmid);
    // All names before the first change: a refusal leaves everything as it was.
    const makers = refs.map((ref) => ({ ...ref, maker: checkedMaker(id, ref.name) }));
    const state = await this.#inspect(id);
    const kept: string[] = [];
    for (const { name, id: guid, maker } of makers) {
      const snapshot = `${this.#of(id)}@${name}`;
      const present = state.versions.find((candidate) => candidate.name === name);
      if (present === undefined) continue;
      if (present.id !== guid) throw notOurs(`${snapshot} has GUID ${present.id}, not ${guid}; it is left alone`);
      if (present.holds > 0) for (const holder of new Set([maker, job])) await this.#holds.release(holder, snapshot);
      try {
        await this.#zfs.change("destroy", snapshot);
      } catch (error) {
        if (classify(error).reason !== "Locked") throw error;
        kept.push(name);
      }
    }
    return { kept };
  }

  async rollBack(id: VolumeId, job: JobId, to: VersionRef): Promise<void> {
    const state = await this.#copy(id, "it is not rolled back");
    const base = requireVersion(this.#of(id), state, to);
    const newer = state.versions.filter(({ order }) => order > base.order);
    const { kept } = await this.discard(id, job, newer);
    if (kept.length > 0) {
      const message = `${this.#of(id)}: ${kept.join(", ")} is held by somebody else; not rolled back over it`;
      throw new QuorateError("Locked", message);
    }
    await this.#zfs.change("rollback", `${this.#of(id)}@${base.name}`);
  }

  async branchOff(id: VolumeId, job: JobId, to: VersionRef, wallMs: number, ranElsewhere = false): Promise<string> {
    checkedJob(job, id.vmid);
    const state = ranElsewhere ? await this.#inspect(id) : await this.#copy(id, "it is left as it is");
    return this.#branches.branchOff(id, job, state, to, wallMs);
  }

  finishBranch(id: VolumeId): Promise<boolean> {
    return this.#branches.finish(id);
  }

  setAside(id: VolumeId, wallMs: number): Promise<string> {
    return this.#branches.setAside(id, wallMs);
  }

  async remove(id: VolumeId, job: JobId): Promise<void> {
    await this.#branches.finishRename(id);
    const state = await this.#inspect(id);
    await this.#receiver.discard(id);
    if (!state.exists) return;
    if (state.replicaOf !== checkedJob(job, id.vmid)) {
      throw notOurs(
        `${this.#of(id)} is not the target of job ${job} (but of ${state.replicaOf ?? "none"}); left alone`,
      );
    }
    await this.#branches.outlive(id);
    const { versions } = await this.#inspect(id);
    const { kept } = await this.discard(id, job, versions);
    if (kept.length > 0) {
      const message = `${this.#of(id)}: ${kept.join(", ")} is held by somebody else; release it to remove the copy`;
      throw new QuorateError("Locked", message);
    }
    await this.#zfs.change("destroy", this.#of(id));
  }

  failure(error: QuorateError): QuorateError {
    return zfsFailure(error);
  }

  async #inspect(id: VolumeId): Promise<VolumeState> {
    const [state] = await this.#volumes.inspect([id]);
    return state ?? { id, exists: false, versions: [] };
  }

  /** @throws QuorateError NotOurs when it is there and no copy */
  async #copy(id: VolumeId, so: string): Promise<VolumeState> {
    const state = await this.#inspect(id);
    if (!state.exists || state.replicaOf !== undefined) return state;
    throw notOurs(`${this.#of(id)} is no replica but a guest's own data; ${so}`);
  }

  #of(id: VolumeId): string {
    return datasetOf(this.#dataset, id);
  }
}

function checkedSnapshot(name: string): string {
  if (/^[\w.:-]{1,200}$/.test(name)) return name;
  throw new QuorateError("InvalidName", `${JSON.stringify(name)} is no name of a snapshot`);
}

function notOurs(message: string): QuorateError {
  return new QuorateError("NotOurs", message);
}
