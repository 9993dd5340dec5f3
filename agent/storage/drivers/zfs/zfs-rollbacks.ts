import { QuorateError } from "../../../../lib/errors.ts";
import type { VolumeState } from "../driver.ts";
import { checkedUid, type JobId, type VolumeId } from "../names.ts";
import type { SnapshotRef } from "../snapshot.ts";
import { asOptions, GUEST_PROPERTY, type Properties, REPLICA_PROPERTY, type ZfsCli } from "./zfs-cli.ts";
import type { ZfsHolds } from "./zfs-holds.ts";
import { datasetOf, isRecoveryPointOf, recoveryPointDataset, STAGING, stagedOf } from "./zfs-names.ts";
import type { ZfsParts } from "./zfs-parts.ts";
import { dropPartial } from "./zfs-resume.ts";
import type { ZfsStaging } from "./zfs-staging.ts";

/** Rolls copies back to an earlier snapshot, and keeps the later data as recovery points. */
export class ZfsRollbacks {
  readonly #zfs: ZfsCli;
  readonly #holds: ZfsHolds;
  readonly #staging: ZfsStaging;
  readonly #dataset: string;
  readonly #formatOf: ZfsParts["formatOf"];
  readonly #keys: ZfsParts["keys"];

  constructor(parts: ZfsParts) {
    this.#zfs = parts.zfs;
    this.#holds = parts.holds;
    this.#staging = parts.staging;
    this.#dataset = parts.dataset;
    this.#formatOf = parts.formatOf;
    this.#keys = parts.keys;
  }

  /**
   * Rolls a copy back by replacing it with a clone of its snapshot `to`. The old dataset becomes a recovery point. A
   * crash just before `zfs promote` leaves no copy, so the next replication run sends everything. `finishRename`
   * recovers from a later crash.
   */
  async rollBackWithRecoveryPoint(
    id: VolumeId,
    job: JobId,
    state: VolumeState,
    to: SnapshotRef,
    wallMs: number,
  ): Promise<string> {
    const dataset = datasetOf(this.#dataset, id);
    const base = requireSnapshot(dataset, state, to);
    if (state.encrypted) await this.#keys.load(await this.#zfs.own(dataset));
    const staged = await this.#staging.prepare(id);
    const local = asOptions({ ...this.#formatOf(undefined, state.isFileSystem).atRest, [REPLICA_PROPERTY]: job });
    if (state.guest !== undefined) local.push("-o", `${GUEST_PROPERTY}=${checkedUid(state.guest)}`);
    await this.#zfs.change("clone", ...local, `${dataset}@${base.name}`, staged);
    // Snapshots newer than `base` end up in the recovery point, where their ZFS holds would block `zfs destroy`.
    // Release the holds before `swap` renames the dataset, because a retry after a crash would not find them.
    const beyond = state.versions.filter(({ order }) => order > base.order);
    await this.#holds.releaseAll(beyond.map(({ name, holds }) => ({ snapshot: `${dataset}@${name}`, holds })));
    return this.swap(id, wallMs);
  }

  /**
   * Replaces a volume with its clone in the staging dataset. `zfs promote` moves the earlier snapshots to the clone.
   * @returns the dataset of the recovery point that the old volume becomes
   */
  async swap(id: VolumeId, wallMs: number): Promise<string> {
    const [dataset, staged] = [datasetOf(this.#dataset, id), stagedOf(this.#dataset, id)];
    const kept = await this.setAside(id, wallMs);
    await this.#zfs.change("promote", staged);
    await this.#zfs.rename(staged, dataset);
    return kept;
  }

  async setAside(id: VolumeId, wallMs: number): Promise<string> {
    const kept = recoveryPointDataset(this.#dataset, id, wallMs);
    const dataset = datasetOf(this.#dataset, id);
    const own = await this.#zfs.own(dataset);
    if (own !== undefined) await this.#formatOf(own).close(dataset, own);
    await dropPartial(this.#zfs, dataset, own);
    await this.#zfs.rename(dataset, kept);
    return kept;
  }

  /** Completes an interrupted rollback that left the copy under its temporary name. @returns whether there was one */
  async finish(id: VolumeId): Promise<boolean> {
    const staged = await this.#nameless(id);
    if (staged === undefined) return false;
    // Promote `staged` only if it is a ZFS clone of a recovery point. Otherwise it may be left from a `zfs receive`.
    const origin = (await this.#zfs.origins(`${this.#dataset}/${STAGING}`)).get(staged)?.split("@")[0] ?? "";
    if (isRecoveryPointOf(this.#dataset, id, origin)) await this.#zfs.change("promote", staged);
    return this.finishRename(id);
  }

  /** Completes a rollback interrupted after `zfs promote`, by renaming the clone. @returns whether there was one */
  async finishRename(id: VolumeId): Promise<boolean> {
    const staged = await this.#nameless(id);
    if (staged === undefined) return false;
    const promoted = [...(await this.#zfs.origins(this.#dataset)).values()].some((of) => of.startsWith(`${staged}@`));
    if (promoted) await this.#zfs.rename(staged, datasetOf(this.#dataset, id));
    return promoted;
  }

  /** Runs `zfs promote` on a copy's recovery points, which are its clones, so that the copy can be destroyed. */
  async promoteRecoveryPoints(id: VolumeId): Promise<void> {
    const dataset = datasetOf(this.#dataset, id);
    for (const [point, origin] of await this.#zfs.origins(this.#dataset)) {
      const ours = isRecoveryPointOf(this.#dataset, id, point) && origin.startsWith(`${dataset}@`);
      if (ours) await this.#zfs.change("promote", point);
    }
    await this.releaseHolds(id);
  }

  /** Destroys a volume with its snapshots. Never uses `destroy -R`, because a clone may be another guest's disk. */
  async destroyVolume(id: VolumeId): Promise<void> {
    await this.finish(id);
    await this.#staging.discard(id);
    await this.releaseHolds(id);
    const dataset = datasetOf(this.#dataset, id);
    const known = await this.#zfs.properties([dataset]);
    const own = known.get(dataset);
    if (own === undefined) return;
    await this.#formatOf(own).close(dataset, own);
    await dropPartial(this.#zfs, dataset, own);
    await this.#holds.releaseAll(snapshotsIn(known));
    await this.#zfs.change("destroy", "-r", dataset);
  }

  /** Releases the ZFS holds that an interrupted rollback or `zfs promote` left on the volume's recovery points. */
  async releaseHolds(id: VolumeId): Promise<void> {
    const here = await this.#zfs.datasets(this.#dataset, 1);
    const known = await this.#zfs.properties(
      [...here].filter((dataset) => isRecoveryPointOf(this.#dataset, id, dataset)),
    );
    await this.#holds.releaseAll(snapshotsIn(known));
  }

  /** The volume's dataset below the staging dataset, if the volume exists only there. */
  async #nameless(id: VolumeId): Promise<string | undefined> {
    const staged = stagedOf(this.#dataset, id);
    const here = await this.#zfs.datasets(this.#dataset, 2);
    return here.has(staged) && !here.has(datasetOf(this.#dataset, id)) ? staged : undefined;
  }
}

export function snapshotsIn(known: ReadonlyMap<string, Properties>): { snapshot: string; holds: number }[] {
  const snapshots = [...known].filter(([name]) => name.includes("@"));
  return snapshots.map(([snapshot, of]) => ({ snapshot, holds: Number(of.get("userrefs")?.value ?? 0) }));
}

export function requireSnapshot(dataset: string, { versions }: VolumeState, to: SnapshotRef) {
  const base = versions.find(({ id }) => id === to.id);
  if (base !== undefined) return base;
  throw new QuorateError("DataMissing", `${dataset} has no snapshot ${to.name} (GUID ${to.id}) to go back to`);
}
