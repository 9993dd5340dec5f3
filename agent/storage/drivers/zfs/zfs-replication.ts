import { isStateVolume } from "../../../../crds/index.ts";
import { classify, QuorateError } from "../../../../lib/errors.ts";
import type { StorageDriver, VolumeState } from "../driver.ts";
import { checkedJob, checkedJobOfSnapshot, type JobId, snapshotJob, type VolumeId } from "../names.ts";
import type {
  Command,
  ExpectedStream,
  Observed,
  Receiving,
  ReplicationStorage,
  SendStep,
} from "../replication-storage.ts";
import type { CopyMark, Snapshot, SnapshotRef } from "../snapshot.ts";
import type { Stamp } from "../stamp.ts";
import {
  AUTO_SNAPSHOT_PROPERTY,
  asOptions,
  GUEST_PROPERTY,
  REPLICA_PROPERTY,
  STAMP_PROPERTY,
  type ZfsCli,
} from "./zfs-cli.ts";
import { zfsFailure } from "./zfs-failures.ts";
import { flushPages } from "./zfs-file-system.ts";
import type { ZfsHolds } from "./zfs-holds.ts";
import { storeLabelBatched, storeLabels } from "./zfs-labels.ts";
import { markLabels, markSetting, stampLabel, stampSetting } from "./zfs-marks.ts";
import { datasetOf, stagedOf } from "./zfs-names.ts";
import type { ZfsParts } from "./zfs-parts.ts";
import { ZfsReceiver } from "./zfs-receive.ts";
import { checkedToken, dropPartial, positionOf } from "./zfs-resume.ts";
import { requireSnapshot, type ZfsRollbacks } from "./zfs-rollbacks.ts";
import { localOf, snapshotsOf, stateOf } from "./zfs-state.ts";
import { isEmptyStream, readChanges } from "./zfs-unchanged.ts";

/** `zfs send` flags by format. Without -L, large blocks are split, and a later send in the other direction fails. */
const SEND_FLAGS = { Compressed: ["-c", "-L"], Raw: ["-w"], LargeBlocks: ["-L"] };

/** For each host, the datasets whose intent log this process has already replayed, or found not to need it. */
const replayedOn = new WeakMap<object, Set<string>>();

/** Replication on ZFS. Never uses `-F`, so a receive fails rather than destroy anything. */
export class ZfsReplication implements ReplicationStorage {
  readonly #host: ZfsParts["host"];
  readonly #zfs: ZfsCli;
  readonly #dataset: string;
  readonly #volumes: Pick<StorageDriver, "inspect">;
  readonly #holds: ZfsHolds;
  readonly #formatOf: ZfsParts["formatOf"];
  readonly #rollbacks: ZfsRollbacks;
  readonly #receiver: ZfsReceiver;
  readonly #keys: ZfsParts["keys"];

  constructor(parts: ZfsParts, rollbacks: ZfsRollbacks) {
    this.#host = parts.host;
    this.#zfs = parts.zfs;
    this.#dataset = parts.dataset;
    this.#volumes = parts.volumes;
    this.#holds = parts.holds;
    this.#formatOf = parts.formatOf;
    this.#rollbacks = rollbacks;
    this.#keys = parts.keys;
    this.#receiver = new ZfsReceiver({ ...parts, rollbacks });
  }

  async atomicSnapshots(): Promise<boolean> {
    return (await this.#zfs.features()).atomicSnapshots;
  }

  async snapshot(ids: readonly VolumeId[], name: string, job: JobId, stamp?: Stamp, newestOn?: string): Promise<void> {
    for (const id of ids) checkedJob(job, id.vmid);
    if (snapshotJob(name) !== job) throw notOurs(`snapshot ${JSON.stringify(name)} is not named after job ${job}`);
    await this.#flush(ids);
    const snapshots = ids.map((id) => `${this.#of(id)}@${name}`);
    const options = asOptions({ ...stampSetting(stamp), ...markSetting(newestOn === undefined ? [] : [newestOn]) });
    if (await this.atomicSnapshots()) await this.#zfs.change("snapshot", ...options, ...snapshots);
    else for (const snapshot of snapshots) await this.#zfs.change("snapshot", ...options, snapshot);
  }

  async stamp(id: VolumeId, stamp: Stamp | undefined, snapshot?: SnapshotRef): Promise<void> {
    const name = snapshot === undefined ? this.#of(id) : `${this.#of(id)}@${checkedSnapshot(snapshot.name)}`;
    if (snapshot !== undefined && (await this.#named(id, [snapshot.name]))[0]?.id !== snapshot.id)
      throw new QuorateError("DataMissing", `there is no ${name} with GUID ${snapshot.id}`);
    if (snapshot !== undefined) await storeLabelBatched(this.#zfs, stampLabel(name, stamp));
    else if (stamp === undefined) await this.#zfs.change("inherit", STAMP_PROPERTY, name);
    else await this.#zfs.set(name, undefined, stampSetting(stamp));
  }

  async observe(ids: readonly VolumeId[], how?: "Fresh"): Promise<Observed[]> {
    await this.#flush(ids);
    const datasets = ids.map((id) => this.#of(id));
    const { known, unchanged } = await readChanges(this.#host, this.#zfs, this.#dataset, datasets, how);
    return ids.map((id) => {
      const state = stateOf(id, this.#of(id), known);
      return { state, isUnchanged: state.versions.length > 0 && unchanged.has(this.#of(id)) };
    });
  }

  /** Whether the incremental stream between two snapshots is empty. ZFS's `written` can be nonzero even then. */
  isSame(id: VolumeId, from: SnapshotRef, to: SnapshotRef): Promise<boolean> {
    const snapshot = ({ name }: SnapshotRef) => `${this.#of(id)}@${checkedSnapshot(name)}`;
    return isEmptyStream(this.#host, ["send", "-i", snapshot(from), snapshot(to)]);
  }

  async becomeCopy(id: VolumeId, job: JobId, newest: SnapshotRef): Promise<void> {
    const dataset = this.#of(id);
    const own = await this.#zfs.own(dataset);
    if (own !== undefined) await this.#formatOf(own).close(dataset, own);
    const { versions, writtenBytes = 0, replicaOf } = await this.#inspect(id);
    if (replicaOf !== undefined) return;
    if (versions.at(-1)?.id !== newest.id || writtenBytes > 0)
      throw new QuorateError("TargetModified", `${dataset} has changed after ${newest.name}, so it is no copy`);
    await this.#zfs.set(dataset, own, {
      [AUTO_SNAPSHOT_PROPERTY]: "false",
      [REPLICA_PROPERTY]: checkedJob(job, id.vmid),
    });
  }

  send(id: VolumeId, step: SendStep): Command {
    const { from, to, form, resumeToken, isForeign } = step;
    if (!isForeign) checkedJobOfSnapshot(id, to.name);
    const snapshot = `${this.#of(id)}@${checkedSnapshot(to.name)}`;
    if (resumeToken !== undefined)
      return { command: "zfs", args: ["send", "-t", checkedToken(resumeToken, snapshot, step)] };
    const base = from === undefined ? [] : ["-i", `${from.isCursor ? "#" : "@"}${checkedSnapshot(from.name)}`];
    return { command: "zfs", args: ["send", ...(form === undefined ? [] : SEND_FLAGS[form]), ...base, snapshot] };
  }

  async usedBytes(id: VolumeId): Promise<number> {
    const datasets = [this.#of(id), stagedOf(this.#dataset, id)];
    const known = await this.#zfs.properties(datasets, ["used"]);
    return datasets.reduce((sum, dataset) => sum + Number(known.get(dataset)?.get("used")?.value ?? 0), 0);
  }

  positionOf(token: string): string {
    return positionOf(token);
  }

  receive(id: VolumeId, stream: ExpectedStream): Promise<Receiving> {
    return this.#receiver.receive(id, stream);
  }

  async mark(id: VolumeId, marks: readonly CopyMark[], known?: readonly Snapshot[]): Promise<void> {
    const snapshots = known ?? (await this.#inspect(id)).versions;
    await storeLabels(this.#zfs, markLabels(this.#of(id), snapshots, marks));
  }

  async moveCursor(id: VolumeId, to: SnapshotRef | undefined, old: readonly SnapshotRef[]): Promise<void> {
    const bookmark = ({ name }: SnapshotRef) => {
      checkedJobOfSnapshot(id, name);
      return `${this.#of(id)}#${name}`;
    };
    if (to !== undefined) await this.#zfs.change("bookmark", `${this.#of(id)}@${to.name}`, bookmark(to));
    for (const cursor of old) await this.#zfs.change("destroy", bookmark(cursor));
  }

  async holdsOn(id: VolumeId, names: readonly string[]): Promise<{ name: string; job: JobId }[]> {
    const prefix = `${this.#of(id)}@`;
    const holds = await this.#holds.on(names.map((name) => `${prefix}${name}`));
    return holds.map(({ snapshot, job }) => ({ name: snapshot.slice(prefix.length), job }));
  }

  async hold(id: VolumeId, job: JobId, names: readonly string[]): Promise<void> {
    checkedJob(job, id.vmid);
    for (const name of names) await this.#holds.hold(job, `${this.#of(id)}@${checkedSnapshot(name)}`);
  }

  async release(id: VolumeId, job: JobId, names: readonly string[]): Promise<void> {
    checkedJob(job, id.vmid);
    for (const { name, holds } of await this.#named(id, names))
      if (holds > 0) await this.#holds.release(job, `${this.#of(id)}@${name}`);
  }

  async discard(
    id: VolumeId,
    job: JobId,
    refs: readonly SnapshotRef[],
    known?: readonly Snapshot[],
  ): Promise<{ kept: string[] }> {
    checkedJob(job, id.vmid);
    // Validate the names and GUIDs of all snapshots before destroying any, so that a bad request changes nothing.
    const makers = refs.map((ref) => ({ ...ref, maker: checkedJobOfSnapshot(id, ref.name) }));
    const snapshots =
      known ??
      (await this.#named(
        id,
        refs.map(({ name }) => name),
      ));
    const doomed = makers.flatMap(({ name, id: guid, maker }) => {
      const snapshot = `${this.#of(id)}@${name}`;
      const present = snapshots.find((candidate) => candidate.name === name);
      if (present === undefined) return [];
      if (present.id !== guid) throw notOurs(`${snapshot} has GUID ${present.id}, not ${guid}; it is left alone`);
      return { name, snapshot, holders: new Set(present.holds > 0 ? [maker, job] : []) };
    });
    const kept: string[] = [];
    for (const { name, snapshot, holders } of doomed) {
      for (const holder of holders) await this.#holds.release(holder, snapshot);
      try {
        await this.#zfs.change("destroy", snapshot);
      } catch (error) {
        if (classify(error).reason !== "Locked") throw error;
        kept.push(name);
      }
    }
    return { kept };
  }

  async rollBack(id: VolumeId, job: JobId, to: SnapshotRef): Promise<void> {
    const state = await this.#copy(id, "it is not rolled back");
    const base = requireSnapshot(this.#of(id), state, to);
    await this.#dropPartial(id);
    const newer = state.versions.filter(({ order }) => order > base.order);
    const { kept } = await this.discard(id, job, newer);
    if (kept.length > 0) {
      const message = `${this.#of(id)}: ${kept.join(", ")} is held by somebody else; not rolled back over it`;
      throw new QuorateError("Locked", message);
    }
    // Bookmarks (`cursors`) newer than `base` would fail `zfs rollback`. A copy has some if the guest once ran on it.
    const cursors = (state.cursors ?? []).filter(({ order }) => order > base.order);
    if (cursors.length > 0) await this.moveCursor(id, undefined, cursors);
    await this.#zfs.rollBack(`${this.#of(id)}@${base.name}`);
  }

  async rollBackWithRecoveryPoint(
    id: VolumeId,
    job: JobId,
    to: SnapshotRef,
    wallMs: number,
    ranElsewhere = false,
  ): Promise<string> {
    checkedJob(job, id.vmid);
    const state = ranElsewhere ? await this.#inspect(id) : await this.#copy(id, "it is left as it is");
    return this.#rollbacks.rollBackWithRecoveryPoint(id, job, state, to, wallMs);
  }

  finishRecoveryPoint(id: VolumeId): Promise<boolean> {
    return this.#rollbacks.finish(id);
  }

  setAside(id: VolumeId, wallMs: number): Promise<string> {
    return this.#rollbacks.setAside(id, wallMs);
  }

  async remove(id: VolumeId, job: JobId): Promise<void> {
    await this.#rollbacks.finishRename(id);
    const state = await this.#inspect(id);
    await this.#receiver.discard(id);
    if (!state.exists) return;
    if (state.replicaOf !== checkedJob(job, id.vmid)) {
      throw notOurs(
        `${this.#of(id)} is not the target of job ${job} (but of ${state.replicaOf ?? "none"}); left alone`,
      );
    }
    await this.#dropPartial(id);
    await this.#rollbacks.promoteRecoveryPoints(id);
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

  /** Flushes all acknowledged guest writes, so that the next snapshot includes them. */
  async #flush(ids: readonly VolumeId[]): Promise<void> {
    const datasets = ids.map((id) => this.#of(id));
    for (const dataset of datasets) await this.#replay(dataset);
    await flushPages(this.#host, ...datasets);
    // QEMU and swtpm write their state through the page cache, which a snapshot of a zvol does not include.
    for (const id of ids.filter(({ volume }) => isStateVolume(volume))) {
      const device = `/dev/zvol/${this.#of(id)}`;
      if (await this.#host.folders.isThere(device)) await this.#host.run("sync", ["--", device], { timeoutMs: 60_000 });
    }
  }

  /**
   * Opens the dataset to replay its intent log, which holds the last writes after a crash. A boot does not do that for
   * container file systems or encrypted datasets.
   */
  async #replay(dataset: string): Promise<void> {
    const replayed = replayedOn.get(this.#host) ?? new Set();
    const own = replayed.has(dataset) ? undefined : await this.#zfs.own(dataset);
    const wasInUse = own && localOf(own, "readonly") !== "on" && localOf(own, REPLICA_PROPERTY) === undefined;
    const isClosed = own?.get("mounted")?.value === "no" || own?.get("keystatus")?.value === "unavailable";
    if (wasInUse && isClosed && localOf(own, GUEST_PROPERTY) !== undefined) {
      await this.#keys.load(own);
      await this.#formatOf(own).open(dataset, own, "Writable");
    }
    replayedOn.set(this.#host, replayed.add(dataset));
  }

  async #dropPartial(id: VolumeId): Promise<void> {
    await dropPartial(this.#zfs, this.#of(id), await this.#zfs.own(this.#of(id)));
  }

  /** Looks up the named snapshots, omitting any that do not exist. */
  async #named(id: VolumeId, names: readonly string[]): Promise<Snapshot[]> {
    const dataset = this.#of(id);
    // Use cached properties only for snapshots with a ZFS hold, which cannot have been destroyed and recreated since.
    const held = snapshotsOf(id, dataset, this.#zfs.listings.recent(dataset) ?? new Map()).filter(
      ({ name, holds }) => holds > 0 && names.includes(name),
    );
    if (held.length === names.length) return held;
    return snapshotsOf(id, dataset, await this.#zfs.propertiesOnlyOf(names.map((name) => `${dataset}@${name}`)));
  }

  async #inspect(id: VolumeId): Promise<VolumeState> {
    const [state] = await this.#volumes.inspect([id]);
    return state ?? { id, exists: false, versions: [] };
  }

  /** Inspects a copy. @throws QuorateError NotOurs if the volume exists and is not a copy */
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
  if (/^[\w.: -]{1,200}$/.test(name)) return name;
  throw new QuorateError("InvalidName", `${JSON.stringify(name)} is not a snapshot name`);
}

function notOurs(message: string): QuorateError {
  return new QuorateError("NotOurs", message);
}
