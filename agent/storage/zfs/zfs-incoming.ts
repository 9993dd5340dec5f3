import { systemClock } from "../../../lib/clock.ts";
import { QuorateError } from "../../../lib/errors.ts";
import type { ActiveVolume, IncomingCopies } from "../incoming.ts";
import type { VolumeId } from "../names.ts";
import type { Stamp } from "../stamp.ts";
import type { ZfsBranches } from "./zfs-branches.ts";
import { AUTO_SNAPSHOT_PROPERTY, REPLICA_PROPERTY, STAMP_PROPERTY } from "./zfs-cli.ts";
import { stampSetting } from "./zfs-marks.ts";
import { datasetOf } from "./zfs-names.ts";
import type { ZfsParts } from "./zfs-parts.ts";
import { localOf, stateOf } from "./zfs-state.ts";
import { requireNothingOfItsOwn } from "./zfs-stream.ts";

/** On a copy: the GUID of the snapshot after which its content counts for nothing. */
const INCOMING_PROPERTY = "dev.quorate:incoming";

/** Makes a copy this node's own, with the data that it has. */
type TakeOver = (id: VolumeId, guest: string | undefined) => Promise<unknown>;

/**
 * A migration writes to the copy itself: a clone could not take its name while the guest has it open. So the copy is
 * marked first.
 */
export class ZfsIncoming implements IncomingCopies {
  readonly #parts: ZfsParts;
  readonly #branches: ZfsBranches;
  readonly #takeOver: TakeOver;

  constructor(parts: ZfsParts, branches: ZfsBranches, takeOver: TakeOver) {
    this.#takeOver = takeOver;
    this.#parts = parts;
    this.#branches = branches;
  }

  async open(id: VolumeId, version: string): Promise<ActiveVolume> {
    const { zfs, format, keys } = this.#parts;
    const { dataset, known, own, state, base } = await this.#read(id);
    if (own === undefined || state.replicaOf === undefined || state.versions.at(-1)?.id !== version || base)
      throw new QuorateError("StaleData", `${dataset} is no copy that ends with snapshot ${version}`);
    requireNothingOfItsOwn(dataset, known);
    await zfs.change("set", `${INCOMING_PROPERTY}=${version}`, dataset);
    await keys.load(own);
    return { path: await format.open(dataset, own, "Writable"), direct: format.type === "volume" };
  }

  async keep(id: VolumeId, stamp: Stamp | undefined): Promise<void> {
    const { zfs } = this.#parts;
    const { dataset, state, base } = await this.#read(id);
    if (base === undefined) return;
    if (stamp === undefined) await zfs.change("inherit", STAMP_PROPERTY, dataset);
    else await zfs.set(dataset, undefined, stampSetting(stamp));
    await this.#takeOver(id, state.guest);
    await zfs.change("inherit", INCOMING_PROPERTY, dataset);
  }

  async drop(id: VolumeId): Promise<void> {
    const { zfs, format } = this.#parts;
    const { dataset, own, base } = await this.#read(id);
    if (own === undefined || base === undefined) return;
    if (own.get("mounted")?.value === "yes") await zfs.change("unmount", dataset);
    // It fails rather than destroy a snapshot that somebody has taken since. The next run keeps that as a branch.
    await zfs.rollBack(`${dataset}@${base.name}`);
    // Only now: `activate` looks for the mark on writable copies alone.
    await format.close(dataset, (await zfs.own(dataset)) ?? own);
    await zfs.change("inherit", INCOMING_PROPERTY, dataset);
  }

  async leave(id: VolumeId, version: string): Promise<void> {
    const { zfs, format } = this.#parts;
    const { dataset, own, state } = await this.#read(id);
    const newest = state.versions.at(-1);
    if (own === undefined) return;
    if (state.replicaOf === undefined) {
      const job = state.versions.find((each) => each.id === version)?.job;
      if (newest?.job === undefined || job === undefined) return format.close(dataset, own);
      await zfs.change("set", `${INCOMING_PROPERTY}=${newest.id}`, dataset);
      await zfs.set(dataset, own, { [AUTO_SNAPSHOT_PROPERTY]: "false", [REPLICA_PROPERTY]: job });
    }
    await this.drop(id);
  }

  async usedBytes(id: VolumeId): Promise<number> {
    return (await this.#read(id)).state.referencedBytes ?? 0;
  }

  async freeBytes(): Promise<number> {
    return (await this.#parts.zfs.numbers(this.#parts.dataset, "available"))[0] ?? 0;
  }

  /**
   * Before a guest starts from a copy. Nobody has said how the migration ended, so what it wrote is kept as a branch.
   * @returns whether the copy was marked
   */
  async setAsideUnsettled(id: VolumeId): Promise<boolean> {
    const { state, base } = await this.#read(id);
    if (base === undefined || state.replicaOf === undefined) return false;
    await this.#branches.branchOff(id, state.replicaOf, state, base, systemClock.wallMs());
    return true;
  }

  /** `base`: the snapshot to go back to, if it is a marked copy. */
  async #read(id: VolumeId) {
    const dataset = datasetOf(this.#parts.dataset, id);
    const known = await this.#parts.zfs.properties([dataset], [INCOMING_PROPERTY]);
    const [own, state] = [known.get(dataset), stateOf(id, dataset, known)];
    const mark = own && state.replicaOf !== undefined ? localOf(own, INCOMING_PROPERTY) : undefined;
    const sinceLastRun = state.versions.slice(state.versions.findLastIndex(({ job }) => job !== undefined));
    return { dataset, known, own, state, base: sinceLastRun.find((version) => version.id === mark) };
  }
}
