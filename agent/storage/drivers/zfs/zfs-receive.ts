import { classify, QuorateError } from "../../../../lib/errors.ts";
import { checkedJob, checkedJobOfSnapshot, checkedUid, type VolumeId } from "../names.ts";
import type { ExpectedStream, ReceiveMetadata, Receiving } from "../replication-storage.ts";
import { AUTO_SNAPSHOT_PROPERTY, asOptions, GUEST_PROPERTY, type Properties, REPLICA_PROPERTY } from "./zfs-cli.ts";
import { isFileSystem } from "./zfs-file-system.ts";
import type { ZfsFormat } from "./zfs-formats.ts";
import { storeLabels } from "./zfs-labels.ts";
import { markLabels, stampLabel } from "./zfs-marks.ts";
import { datasetOf, stagedOf } from "./zfs-names.ts";
import type { ZfsParts } from "./zfs-parts.ts";
import { dropPartial, partialOf } from "./zfs-resume.ts";
import type { ZfsRollbacks } from "./zfs-rollbacks.ts";
import { localOf, snapshotsOf } from "./zfs-state.ts";
import { requirePlainCopy, requireStreamOf, requireType, STREAM_HEAD_BYTES } from "./zfs-stream.ts";

/**
 * ZFS properties with which a sender could make this host mount, share or trust a received file system.
 * `requireStreamOf` rejects streams that carry properties. As a second defense, OpenZFS excludes these with `zfs
 * receive -x`.
 */
const LOCAL_ONLY = ["mountpoint", "sharenfs", "sharesmb", "exec", "setuid", "devices"];

interface ZfsReceiverParts extends ZfsParts {
  readonly rollbacks: ZfsRollbacks;
}

/** Receives full streams into the staging dataset, and incremental streams into the volume itself. */
export class ZfsReceiver {
  readonly #parts: ZfsReceiverParts;

  constructor(parts: ZfsReceiverParts) {
    this.#parts = parts;
  }

  async receive(id: VolumeId, stream: ExpectedStream): Promise<Receiving> {
    const { zfs, keys } = this.#parts;
    const isWhole = stream.from === undefined;
    if (stream.name !== undefined) checkedJobOfSnapshot(id, stream.name);
    const format = this.#parts.formatOf(undefined, stream.isFileSystem);
    const into = isWhole ? await this.#prepareFull(id, stream) : await this.#prepareIncremental(id, stream, format);
    const target = stream.name === undefined ? into : `${into}@${stream.name}`;
    zfs.listings.forget(into);
    return {
      command: { command: "zfs", args: ["receive", ...(await this.#flags(isWhole, format)), target] },
      headBytes: STREAM_HEAD_BYTES,
      check: (head) => requireStreamOf(stream, head),
      commit: async (arrival) => {
        await this.#finish(id, into, stream.to, arrival, format);
        if (!isWhole) return;
        // Move the new copy out of the staging dataset only now that it is complete, read-only and has its metadata.
        await zfs.change("rename", into, this.#of(id));
        // Load the copy's encryption key now, so that a wrong key file is detected before a failover needs it.
        await keys.load(await zfs.own(this.#of(id)));
      },
      discard: async () => {
        zfs.listings.forget(into);
        if (isWhole && partialOf(await zfs.own(into)) === undefined) await this.discard(id);
      },
    };
  }

  /** Flags for `zfs receive`. Only a full receive sets properties, because each property costs a ZFS transaction. */
  async #flags(isWhole: boolean, format: ZfsFormat): Promise<string[]> {
    const { zfs, dataset } = this.#parts;
    if (!(await zfs.features()).openZfs) return [];
    const resumable = (await zfs.abilities(dataset)).includes("Resume") ? ["-s"] : [];
    const excluded = format.type === "filesystem" ? LOCAL_ONLY.filter((name) => !(name in format.atRest)) : [];
    const local = [...asOptions(format.atRest), ...excluded.flatMap((name) => ["-x", name])];
    return ["-u", ...resumable, ...(isWhole ? local : [])];
  }

  /** Removes the leftovers of an incomplete full receive. */
  discard(id: VolumeId): Promise<void> {
    return this.#parts.staging.discard(id);
  }

  async #prepareIncremental(id: VolumeId, stream: ExpectedStream, format: ZfsFormat): Promise<string> {
    const { zfs, keys } = this.#parts;
    const dataset = this.#of(id);
    // A copy's cached properties are safe to use: if its data have changed meanwhile, `zfs receive` fails anyway.
    const listed = zfs.listings.recent(dataset)?.get(dataset);
    const own = listed && localOf(listed, REPLICA_PROPERTY) !== undefined ? listed : await zfs.own(dataset);
    if (own === undefined)
      throw new QuorateError("DataMissing", `${dataset} is not here any more; the next run sends all of it`);
    if (format.isFileSystem) requireType(dataset, own, format.type);
    else if (isFileSystem(own))
      throw new QuorateError("NameTaken", `${dataset} is a file system, and its guest needs a disk; rename it`);
    await keys.load(own);
    await format.close(dataset, own);
    if (stream.resumes) requirePartial(dataset, own, stream);
    else await dropPartial(zfs, dataset, own);
    if (stream.removesEmpty) await this.#removeEmpty(id, stream);
    return dataset;
  }

  /**
   * Destroys the empty snapshots that third-party tools took of a copy after the incoming stream's base. It stops at
   * the first snapshot with new data, because the later ones contain that data too.
   */
  async #removeEmpty(id: VolumeId, { from }: ExpectedStream): Promise<void> {
    const [state] = await this.#parts.volumes.inspect([id]);
    const base = state?.versions.find((snapshot) => snapshot.id === from);
    if (state?.replicaOf === undefined || base === undefined) return;
    for (const { name, job, writtenBytes } of state.versions.filter(({ order }) => order > base.order)) {
      if (job !== undefined || writtenBytes !== 0) return;
      await this.#parts.zfs.change("destroy", `${this.#of(id)}@${name}`).catch((error: unknown) => {
        if (classify(error).reason !== "Locked") throw error;
      });
    }
  }

  async #prepareFull(id: VolumeId, stream: ExpectedStream): Promise<string> {
    const { zfs, dataset, staging } = this.#parts;
    const exists = (await zfs.own(this.#of(id))) !== undefined;
    if (await this.#parts.rollbacks.finishRename(id)) {
      const message = `${this.#of(id)} was recovered after an interrupted change; the next run continues from it`;
      throw new QuorateError("Locked", message);
    }
    if (exists) throw new QuorateError("NameTaken", `${this.#of(id)} exists already; nothing is received over it`);
    const staged = stagedOf(dataset, id);
    if (stream.resumes) requirePartial(staged, await zfs.own(staged), stream);
    else await staging.prepare(id);
    await this.#parts.rollbacks.releaseHolds(id);
    return staged;
  }

  /** Checks that the snapshot with GUID `to` has arrived, stores its metadata, and labels the dataset as a copy. */
  async #finish(id: VolumeId, dataset: string, to: string, arrival: ReceiveMetadata, format: ZfsFormat): Promise<void> {
    const { job, guest, stamp, marks = [] } = arrival;
    const { zfs, holds } = this.#parts;
    checkedJob(job, id.vmid);
    const properties = await zfs.list([dataset]);
    const snapshots = snapshotsOf(id, dataset, properties);
    const received = snapshots.find((snapshot) => snapshot.id === to);
    if (received === undefined) {
      const message = `${dataset} has no snapshot with GUID ${to} after the transfer; the next run sends again`;
      throw new QuorateError("StreamBroken", message);
    }
    requirePlainCopy(dataset, properties);
    const own = properties.get(dataset);
    requireType(dataset, own, format.type);
    const snapshot = `${dataset}@${received.name}`;
    // Run these `zfs` commands concurrently, so that they wait for one transaction group commit instead of one each.
    const outcomes = await Promise.allSettled([
      storeLabels(zfs, [...(stamp ? [stampLabel(snapshot, stamp)] : []), ...markLabels(dataset, snapshots, marks)]),
      // Protect the snapshot from deletion with a ZFS hold. Name the hold after the replication job that took the
      // snapshot, which may differ from `job`: the cleanup of old snapshots releases only a hold of that name.
      received.job !== undefined && holds.hold(received.job, snapshot),
    ]);
    for (const outcome of outcomes) if (outcome.status === "rejected") throw outcome.reason;
    // A container volume's copy must stay unmounted, but on userland ZFS a full receive may have mounted it.
    if (format.isFileSystem && own !== undefined && dataset !== this.#of(id)) await format.close(dataset, own);
    await zfs.set(dataset, own, {
      ...format.atRest,
      [AUTO_SNAPSHOT_PROPERTY]: "false",
      [REPLICA_PROPERTY]: job,
      ...(guest === undefined ? {} : { [GUEST_PROPERTY]: checkedUid(guest) }),
    });
  }

  #of(id: VolumeId): string {
    return datasetOf(this.#parts.dataset, id);
  }
}

function requirePartial(dataset: string, own: Properties | undefined, { from, to }: ExpectedStream): void {
  const partial = partialOf(own);
  if (partial?.to !== to || partial.from !== from)
    throw new QuorateError(
      "StreamBroken",
      `${dataset} has no part of snapshot ${to} any more; it is sent from its beginning`,
    );
}
