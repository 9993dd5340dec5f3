import { QuorateError } from "../../../../lib/errors.ts";
import { unbindElsewhere } from "../../../host/index.ts";
import { DISK_FILE, replaceDiskFile } from "../disk-file.ts";
import { copyDifferences } from "../file-system.ts";
import { checkedJobOfSnapshot, checkedUid, jobOfSnapshot, snapshotName, type VolumeId } from "../names.ts";
import {
  checkedRecoveryPoint,
  type OpenRecoveryPoint,
  parseRecoveryPointName,
  type RecoveryPointStorage,
  recoveryPointName,
  type StoredRecoveryPoint,
} from "../recovery-points.ts";
import {
  AUTO_SNAPSHOT_PROPERTY,
  asOptions,
  GUEST_PROPERTY,
  INSPECTED_PROPERTY,
  MOVED_PROPERTY,
  type Properties,
  REPLACED_PROPERTY,
  REPLICA_PROPERTY,
  type Settings,
  SUCCESSOR_PROPERTY,
  TOOK_OVER_PROPERTY,
  type ZfsCli,
} from "./zfs-cli.ts";
import { copyZvol } from "./zfs-formats.ts";
import { stampSetting } from "./zfs-marks.ts";
import { datasetOf, recoveryPointDataset, STAGING } from "./zfs-names.ts";
import type { ZfsParts } from "./zfs-parts.ts";
import type { ZfsRollbacks } from "./zfs-rollbacks.ts";
import { localOf, stateOf } from "./zfs-state.ts";
import { requirePlainCopy } from "./zfs-stream.ts";

/** This value overwrites the successor that an interrupted `retire` has left. */
const NO_SUCCESSOR = "none";

/** Recovery points on ZFS. Each is a read-only clone of one of the volume's snapshots. */
export class ZfsRecoveryPoints implements RecoveryPointStorage {
  readonly #zfs: ZfsCli;
  readonly #dataset: string;
  readonly #parts: ZfsParts;
  readonly #rollbacks: ZfsRollbacks;

  constructor(parts: ZfsParts, rollbacks: ZfsRollbacks) {
    this.#zfs = parts.zfs;
    this.#dataset = parts.dataset;
    this.#parts = parts;
    this.#rollbacks = rollbacks;
  }

  async list(): Promise<StoredRecoveryPoint[]> {
    const here = [...(await this.#zfs.datasets(this.#dataset, 1))];
    const names = here.flatMap((dataset) => parseRecoveryPointName(dataset.slice(this.#dataset.length + 1)) ?? []);
    const known = await this.#zfs.properties(
      names.map(({ name }) => this.#of(name)),
      ["used", REPLACED_PROPERTY, INSPECTED_PROPERTY, MOVED_PROPERTY, SUCCESSOR_PROPERTY],
    );
    return names.flatMap((point) => {
      const dataset = this.#of(point.name);
      const own = known.get(dataset);
      if (own === undefined) return [];
      const below = [...known.keys()].filter(
        (name) => name.startsWith(`${dataset}@`) || name.startsWith(`${dataset}/`),
      );
      const foreign = below.filter((name) => jobOfSnapshot(point.volume, name.split("@")[1] ?? "") === undefined);
      const cause = causeOf(point.name, own, foreign.length < below.length);
      // A recovery point left by a disk restore (`Replaced`) is an unmodified ZFS clone, whose `used` is nearly zero.
      const bytes = Number(own.get(cause === "Replaced" ? "referenced" : "used")?.value ?? 0);
      const [guest, successor] = [localOf(own, GUEST_PROPERTY), localOf(own, SUCCESSOR_PROPERTY)];
      const moved = cause === "Moved" && successor !== NO_SUCCESSOR && { successor };
      return { ...point, guest, cause, ...moved, bytes, hasForeignData: foreign.length > 0 };
    });
  }

  poolBytes(): Promise<number> {
    return this.#zfs.poolBytes(this.#dataset);
  }

  async replace(id: VolumeId, source: string, wallMs: number): Promise<void> {
    const { host, formatOf, staging } = this.#parts;
    const dataset = datasetOf(this.#dataset, id);
    const known = await this.#zfs.properties([dataset]);
    const { versions, guest, tookOverAt, stamp } = stateOf(id, dataset, known);
    const format = formatOf(known.get(dataset));
    // Snapshot the data about to be overwritten, for a recovery point. No ReplicationJob has the id `<vmid>-0` used in
    // the name, so replication prunes the snapshot once the recovery point is deleted.
    const snapshot = `${dataset}@${snapshotName(`${id.vmid}-0`, wallMs, new Set(versions.map(({ name }) => name)))}`;
    await this.#zfs.change("snapshot", snapshot);
    if (format.type === "filesystem" && !format.isFileSystem) {
      await this.#clone(id, snapshot, wallMs, { ...ofGuest(guest), [REPLACED_PROPERTY]: "yes" });
      return replaceDiskFile(host, await format.open(dataset, known.get(dataset) ?? new Map(), "Writable"), source);
    }
    // To replace a zvol or container volume, write the new data to a ZFS clone, which then takes the volume's name.
    const staged = await staging.prepare(id);
    const history = {
      ...(tookOverAt !== undefined && { [TOOK_OVER_PROPERTY]: String(tookOverAt) }),
      ...stampSetting(stamp),
    };
    await this.#zfs.change("clone", ...asOptions({ ...format.inUse, ...ofGuest(guest), ...history }), snapshot, staged);
    const fill = async () => {
      if (!format.isFileSystem) return copyZvol(this.#zfs, host, staged, source);
      const own = async () => (await this.#zfs.own(staged)) ?? new Map();
      await copyDifferences(host, source, await format.open(staged, await own(), "Writable"));
      await format.close(staged, await own());
    };
    await fill().catch(async (error: unknown) => {
      await staging.discard(id);
      throw error;
    });
    await this.#zfs.change("set", `${REPLACED_PROPERTY}=yes`, await this.#rollbacks.swap(id, wallMs));
  }

  async retire(id: VolumeId, wallMs: number, successor = NO_SUCCESSOR): Promise<void> {
    const { host, staging, formatOf } = this.#parts;
    const dataset = datasetOf(this.#dataset, id);
    await this.#rollbacks.finish(id);
    await staging.discard(id);
    const own = await this.#zfs.own(dataset);
    if (own === undefined) return;
    if (own.get("mounted")?.value === "yes" && !formatOf(own).isFileSystem)
      await unbindElsewhere(host, own.get("mountpoint")?.value ?? "", DISK_FILE);
    let keptAt = wallMs;
    while ((await this.#zfs.own(recoveryPointDataset(this.#dataset, id, keptAt))) !== undefined) keptAt += 1000;
    // Disable automatic snapshots: another tool's snapshot would keep the recovery point from expiring.
    await this.#zfs.set(dataset, own, {
      [SUCCESSOR_PROPERTY]: successor,
      [MOVED_PROPERTY]: recoveryPointName(id, keptAt),
      [AUTO_SNAPSHOT_PROPERTY]: "false",
    });
    await this.#rollbacks.setAside(id, keptAt);
    await this.#rollbacks.releaseHolds(id);
  }

  async show(id: VolumeId, snapshot: string, wallMs: number): Promise<void> {
    const dataset = datasetOf(this.#dataset, id);
    const known = await this.#zfs.properties([dataset]);
    const { guest } = stateOf(id, dataset, known);
    checkedJobOfSnapshot(id, snapshot);
    await this.#parts.keys.load(known.get(dataset));
    await this.#clone(id, `${dataset}@${snapshot}`, wallMs, { ...ofGuest(guest), [INSPECTED_PROPERTY]: "yes" });
  }

  async #clone(id: VolumeId, snapshot: string, wallMs: number, marks: Settings): Promise<void> {
    const { atRest } = this.#parts.formatOf(await this.#zfs.own(datasetOf(this.#dataset, id)));
    await this.#zfs.change(
      "clone",
      ...asOptions({ ...atRest, ...marks }),
      snapshot,
      recoveryPointDataset(this.#dataset, id, wallMs),
    );
    // Userland ZFS mounts every new clone, so unmount it.
    await this.close(recoveryPointName(id, wallMs));
  }

  async open(name: string): Promise<OpenRecoveryPoint> {
    const path = await this.#mount(this.#of(name));
    const origins = await this.#zfs.origins(this.#dataset);
    const origin = origins.get(this.#of(name));
    const own = (await this.#zfs.properties([this.#of(name)], [REPLACED_PROPERTY, MOVED_PROPERTY])).get(this.#of(name));
    // Return no `basePath` if comparing the recovery point with its ZFS origin is pointless. After a disk restore
    // (`Replaced`), the two are identical. After a storage move (`Moved`), the origin is only a cached image.
    if (origin === undefined || own === undefined || ["Replaced", "Moved"].includes(causeOf(name, own)))
      return { path };
    if (!origins.has(this.#baseOf(name)))
      await this.#zfs.change("clone", ...asOptions(this.#parts.formatOf(own).atRest), origin, this.#baseOf(name));
    return { path, basePath: await this.#mount(this.#baseOf(name)) };
  }

  async close(name: string): Promise<void> {
    const both = [this.#of(name), this.#baseOf(name)];
    const known = await this.#zfs.propertiesOnlyOf(both);
    for (const [dataset, own] of known) await this.#parts.formatOf(own).close(dataset, own);
    if (known.has(this.#baseOf(name))) await this.#zfs.change("destroy", "-r", this.#baseOf(name));
  }

  async destroy(name: string): Promise<void> {
    await this.close(name);
    // An interrupted rollback can leave the volume in the staging dataset, recognizable only as the ZFS origin of this
    // recovery point. So refuse the deletion. Forcing it with `zfs destroy -R` could destroy the volume.
    if ((await this.#zfs.origins(this.#dataset)).get(this.#of(name))?.includes(`/${STAGING}/`) === true)
      throw new QuorateError(
        "Locked",
        `${this.#of(name)} is needed until the next run has given its volume its name back`,
      );
    // An interrupted storage move may have left ZFS holds on the point's snapshots, which would fail the destroy.
    const moved = (await this.list()).find((point) => point.name === name && point.cause === "Moved");
    if (moved !== undefined) await this.#rollbacks.releaseHolds(moved.volume);
    await this.#zfs.change("destroy", "-r", this.#of(name));
  }

  /** Opens the dataset read-only. @returns the path of its disk */
  async #mount(dataset: string): Promise<string> {
    const known = await this.#zfs.properties([dataset]);
    requirePlainCopy(dataset, known);
    const own = known.get(dataset);
    if (own === undefined) throw new QuorateError("DataMissing", `${dataset} is not on this host`);
    await this.#parts.keys.load(own);
    return this.#parts.formatOf(own).open(dataset, own, "ReadOnly");
  }

  #of(name: string): string {
    return `${this.#dataset}/${checkedRecoveryPoint(name)}`;
  }

  #baseOf(name: string): string {
    return `${this.#of(name)}.base`;
  }
}

/** Why a recovery point was created. @param wasSentTo whether its dataset has snapshots from replication */
function causeOf(name: string, properties: Properties, wasSentTo = false): StoredRecoveryPoint["cause"] {
  if (localOf(properties, MOVED_PROPERTY) === name) return "Moved";
  if (localOf(properties, REPLACED_PROPERTY) !== undefined) return "Replaced";
  if (localOf(properties, INSPECTED_PROPERTY) !== undefined) return "Inspected";
  if (localOf(properties, REPLICA_PROPERTY) === undefined) return "NodeLost";
  return wasSentTo ? "NewerCopy" : "CopyChanged";
}

function ofGuest(guest: string | undefined): Settings {
  return guest === undefined ? {} : { [GUEST_PROPERTY]: checkedUid(guest) };
}
