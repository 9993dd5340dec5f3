import { flushDisk, writeDifferences } from "../../../host/index.ts";
import { type ByteRange, changesFrom } from "../change-stream.ts";
import { cloneMissing, newestOfCopy, type SyncClones } from "../clones.ts";
import { checkedUid, type VolumeId, volumeName } from "../names.ts";
import { zfsChanges } from "./zfs-changes.ts";
import { AUTO_SNAPSHOT_PROPERTY, asOptions, GUEST_PROPERTY } from "./zfs-cli.ts";
import type { ZfsIncoming } from "./zfs-incoming.ts";
import { datasetOf, recoveryPointDataset } from "./zfs-names.ts";
import type { ZfsParts } from "./zfs-parts.ts";
import { stateOf } from "./zfs-state.ts";

/**
 * Manages the ZFS clones that receive synchronous writes, one for each replicated dataset.
 * A failover copies the clone's changes back to the dataset (`stage`). `zfs promote` would be faster,
 * but the clone lacks the snapshots that were replicated after it was created.
 */
export class ZfsClones implements SyncClones {
  readonly #parts: ZfsParts;
  readonly #incoming: ZfsIncoming;

  constructor(parts: ZfsParts, incoming: ZfsIncoming) {
    this.#parts = parts;
    this.#incoming = incoming;
  }

  async create(id: VolumeId): ReturnType<SyncClones["create"]> {
    const { zfs, format, keys } = this.#parts;
    const { own, newest, snapshot } = await this.#copy(id);
    await this.remove(id);
    await keys.load(own);
    const settings = { ...format.atRest, readonly: "off", [AUTO_SNAPSHOT_PROPERTY]: "false" };
    const make = async (clone: string) => {
      await zfs.change("clone", ...asOptions(settings), snapshot, clone);
      return this.#open(clone);
    };
    const [path, scratch] = [await make(this.#of(id)), await make(`${this.#of(id)}.scratch`)];
    return { path, scratch, direct: format.type === "volume", version: newest.id };
  }

  async stage(id: VolumeId): Promise<void> {
    const { host, zfs, dataset: parent } = this.#parts;
    const { signal } = new AbortController();
    await this.#incoming.drop(id);
    const { state, newest, snapshot } = await this.#copy(id);
    const disk = await this.#open(this.#of(id));
    await flushDisk(host, disk);
    const last = `${this.#of(id)}@closed`;
    if ((await zfs.own(last)) === undefined) await zfs.change("snapshot", last);
    const origin = (await zfs.origins(parent)).get(this.#of(id));
    const ranges = origin && !state.writtenBytes ? await this.#changed(origin, [last, snapshot], signal) : undefined;
    const { path } = await this.#incoming.open(id, newest.id);
    await writeDifferences(host, disk, path, signal, undefined, ranges);
  }

  async keep(id: VolumeId, guest: string | undefined, wallMs: number): Promise<void> {
    const { host, zfs, format, dataset: parent } = this.#parts;
    const [clone, present] = [this.#of(id), await zfs.datasets(parent, 1)];
    if (!present.has(clone)) return;
    await flushDisk(host, await this.#open(clone));
    // A snapshot that `stage` left would count as foreign data, and keep the recovery point from expiring.
    if ((await zfs.own(`${clone}@closed`)) !== undefined) await zfs.change("destroy", `${clone}@closed`);
    if (guest !== undefined) await zfs.set(clone, undefined, { [GUEST_PROPERTY]: checkedUid(guest) });
    await format.close(clone, (await zfs.own(clone)) ?? new Map());
    let keptAt = wallMs;
    while (present.has(recoveryPointDataset(parent, id, keptAt))) keptAt -= 1000;
    await zfs.rename(clone, recoveryPointDataset(parent, id, keptAt));
  }

  async stagedBytes(id: VolumeId): Promise<number> {
    return (await this.#parts.zfs.numbers(this.#of(id), "used"))[0] ?? 0;
  }

  async whyNotDurable(): Promise<string | undefined> {
    const { zfs, dataset: parent } = this.#parts;
    // Userland ZFS has no such property.
    if (!(await zfs.features()).openZfs) return undefined;
    const own = (await zfs.properties([parent], ["sync"])).get(parent);
    if (own?.get("sync")?.value !== "disabled") return undefined;
    return `${parent} has sync=disabled, so a power loss loses flushed writes; run zfs set sync=standard ${parent}`;
  }

  async remove(id: VolumeId): Promise<void> {
    const { zfs, dataset: parent } = this.#parts;
    const present = await zfs.datasets(parent, 1);
    for (const clone of [this.#of(id), `${this.#of(id)}.scratch`])
      if (present.has(clone)) await zfs.change("destroy", "-r", clone);
  }

  /** The disk's byte ranges that differ between the snapshot `origin` and any of `snapshots`. Undefined if unknown. */
  async #changed(origin: string, snapshots: readonly string[], signal: AbortSignal): Promise<ByteRange[] | undefined> {
    let ranges: ByteRange[] = [];
    for (const snapshot of snapshots.filter((each) => each !== origin)) {
      const send = { command: "zfs", args: ["send", "-i", origin, snapshot] };
      const changes = await changesFrom(this.#parts.host, send, zfsChanges(), signal);
      if (changes === undefined) return undefined;
      ranges = ranges.concat(changes.written, changes.freed);
    }
    return ranges;
  }

  /** Opens the clone for writing, which replays its intent log after a crash. @returns the disk's path */
  async #open(clone: string): Promise<string> {
    const { zfs, format, keys } = this.#parts;
    const own = await zfs.own(clone);
    if (own === undefined) throw cloneMissing(clone);
    await keys.load(own);
    return format.open(clone, own, "Writable");
  }

  async #copy(id: VolumeId) {
    const dataset = datasetOf(this.#parts.dataset, id);
    const known = await this.#parts.zfs.properties([dataset]);
    const state = stateOf(id, dataset, known);
    const newest = newestOfCopy(state);
    return { own: known.get(dataset), state, newest, snapshot: `${dataset}@${newest.name}` };
  }

  #of(id: VolumeId): string {
    return `${this.#parts.dataset}/sync-${volumeName(id)}`;
  }
}
