import { QuorateError } from "../../../errors.ts";
import type { Host } from "../../host/index.ts";
import { DISK_FILE, ensureDiskFile, fileSize, isWritable } from "../disk-file.ts";
import type { FoundVolume, StorageDriver, VolumeState } from "../driver.ts";
import { marksOfTakeOver } from "../guarantee.ts";
import { otherGuest, requireGuest } from "../guest-mark.ts";
import type { KeptBranches } from "../kept-branches.ts";
import { checkedUid, type VolumeId, volumeName, volumeOf } from "../names.ts";
import type { ReplicationStorage } from "../replication-storage.ts";
import { GUEST_PROPERTY, type Properties, REPLICA_PROPERTY, TOOK_OVER_PROPERTY, ZfsCli } from "./zfs-cli.ts";
import { ZfsKept } from "./zfs-kept.ts";
import { markCommands } from "./zfs-marks.ts";
import { datasetOf } from "./zfs-names.ts";
import { ZfsReplication } from "./zfs-replication.ts";
import { localOf, stateOf, versionsOf } from "./zfs-state.ts";
import { requireMountpointOfThisHost, requireNothingOfItsOwn } from "./zfs-stream.ts";

/**
 * Volumes as ZFS file systems that hold `disk.raw`, on kernel ZFS and on userland ZFS alike.
 *
 * A replica is read-only and not mounted (`canmount=noauto`): reading it would otherwise change access times, and a
 * receive refuses a target that changed. `activate` undoes that when its node becomes the guest's owner.
 */
export class ZfsStorage implements StorageDriver {
  readonly type = "ZFS";
  readonly shared = false;
  readonly name: string;
  readonly replication: ReplicationStorage;
  readonly branches: KeptBranches;
  readonly #host: Host;
  readonly #zfs: ZfsCli;
  readonly #dataset: string;

  constructor(host: Host, config: { readonly name: string; readonly dataset: string }) {
    if (!/^[A-Za-z][\w.:-]*(\/[A-Za-z0-9][\w.:-]*)*$/.test(config.dataset) || config.dataset.length > 150) {
      throw new QuorateError(
        "InvalidDataset",
        `storage "${config.name}": ${JSON.stringify(config.dataset)} is no name of a dataset`,
      );
    }
    this.#host = host;
    this.#zfs = new ZfsCli(host);
    this.#dataset = config.dataset;
    this.name = config.name;
    this.branches = new ZfsKept(this.#zfs, config.dataset);
    this.replication = new ZfsReplication({ zfs: this.#zfs, dataset: config.dataset, volumes: this });
  }

  async ensureVolume(
    id: VolumeId,
    options: { sizeBytes: number; image?: string; guest?: string },
  ): Promise<{ path: string }> {
    const dataset = this.#of(id);
    let properties = await this.#properties(dataset);
    if (properties === undefined) {
      await this.#requireStorage();
      const guest = options.guest === undefined ? [] : ["-o", `${GUEST_PROPERTY}=${checkedUid(options.guest)}`];
      await this.#zfs.change("create", "-o", "atime=off", ...guest, dataset);
      properties = await this.#properties(dataset);
    } else requireOwner(dataset, properties, options.guest);
    const job = properties && replicaOf(properties);
    if (job !== undefined) {
      throw new QuorateError(
        "VolumeIsReplica",
        `${dataset} is the target of replication job ${job}; it is not a new volume`,
      );
    }
    const folder = await this.#mounted(dataset, properties);
    if (properties !== undefined && localOf(properties, GUEST_PROPERTY) === undefined) {
      // A volume without a disk file was never used. One with a disk file belongs to somebody else, because this guest never had a disk.
      if ((await fileSize(this.#host, `${folder}/${DISK_FILE}`)) !== undefined)
        throw otherGuest(dataset, "holds a disk without the uid of a Guest object", adopt(dataset, options.guest));
      await this.#say(dataset, options.guest);
    }
    return { path: await ensureDiskFile(this.#host, folder, options) };
  }

  async requireGuest(id: VolumeId, guest: string | undefined): Promise<void> {
    const dataset = this.#of(id);
    const properties = await this.#properties(dataset);
    if (properties !== undefined) requireOwner(dataset, properties, guest);
  }

  async activate(id: VolumeId, guest?: string): Promise<{ path: string }> {
    const dataset = this.#of(id);
    const known = await this.#zfs.properties([dataset]);
    const properties = known.get(dataset);
    if (properties === undefined) {
      await this.#requireStorage();
      throw new QuorateError(
        "DataMissing",
        `volume ${volumeName(id)} of storage "${this.name}" is not on this host: no dataset ${dataset}`,
      );
    }
    const whose = requireOwner(dataset, properties, guest);
    // A copy from another node must not choose its own mountpoint. On the guest's own disk, an administrator may set it.
    if (replicaOf(properties) === undefined) requireMountpointOfThisHost(dataset, properties);
    else requireNothingOfItsOwn(dataset, known);
    if (whose === undefined) await this.#say(dataset, guest);
    if (properties.get("canmount")?.value !== "on") await this.#zfs.change("set", "canmount=on", dataset);
    if (properties.get("readonly")?.value !== "off") await this.#zfs.change("set", "readonly=off", dataset);
    const path = `${await this.#mounted(dataset, properties)}/${DISK_FILE}`;
    // The replica mark is removed last. A half-activated volume still belongs to its job.
    if (replicaOf(properties) !== undefined) {
      const versions = versionsOf(id, dataset, known);
      const newest = versions.at(-1);
      if (newest !== undefined) {
        const marks = marksOfTakeOver(versions);
        for (const command of markCommands(dataset, versions, marks)) await this.#zfs.change(...command);
        await this.#zfs.change("set", `${TOOK_OVER_PROPERTY}=${newest.order}`, dataset);
      }
      await this.#zfs.change("inherit", REPLICA_PROPERTY, dataset);
    }
    if ((await fileSize(this.#host, path)) === undefined) {
      throw new QuorateError("DataMissing", `dataset ${dataset} is there but holds no ${DISK_FILE}`);
    }
    if (!(await isWritable(this.#host, path))) {
      throw new QuorateError(
        "NotWritable",
        `${path} cannot be written; look at \`zpool status\` and \`zfs get readonly ${dataset}\``,
      );
    }
    return { path };
  }

  async deactivate(id: VolumeId): Promise<void> {
    const dataset = this.#of(id);
    const properties = await this.#properties(dataset);
    if (properties === undefined) return;
    if (properties.get("mounted")?.value === "yes") await this.#zfs.change("unmount", dataset);
    if (properties.get("canmount")?.value !== "noauto") await this.#zfs.change("set", "canmount=noauto", dataset);
    if (properties.get("readonly")?.value !== "on") await this.#zfs.change("set", "readonly=on", dataset);
  }

  async inspect(ids: readonly VolumeId[]): Promise<VolumeState[]> {
    const datasets = ids.map((id) => this.#of(id));
    const known = await this.#zfs.properties(datasets);
    // A pool that is not imported must not look like volumes that were never made.
    if (datasets.some((dataset) => !known.has(dataset))) await this.#requireStorage();
    return ids.map((id) => stateOf(id, this.#of(id), known));
  }

  async list(): Promise<FoundVolume[]> {
    await this.#requireStorage();
    const prefix = `${this.#dataset}/`;
    const found = [...(await this.#zfs.datasets(this.#dataset, 1))].flatMap((dataset) => {
      const id = dataset.startsWith(prefix) ? volumeOf(dataset.slice(prefix.length)) : undefined;
      return id === undefined ? [] : [{ dataset, id }];
    });
    const known = await this.#zfs.properties(found.map(({ dataset }) => dataset));
    return found.map(({ dataset, id }) => {
      const properties = known.get(dataset) ?? new Map();
      const guest = localOf(properties, GUEST_PROPERTY);
      const job = replicaOf(properties);
      return { id, ...(guest === undefined ? {} : { guest }), ...(job === undefined ? {} : { replicaOf: job }) };
    });
  }

  async giveTo(id: VolumeId, from: readonly string[], to: string): Promise<boolean> {
    const dataset = this.#of(id);
    const properties = await this.#properties(dataset);
    const said = properties === undefined ? undefined : localOf(properties, GUEST_PROPERTY);
    if (said === undefined || !from.includes(said)) return false;
    await this.#say(dataset, to);
    return true;
  }

  async #say(dataset: string, guest: string | undefined): Promise<void> {
    if (guest !== undefined) await this.#zfs.change("set", `${GUEST_PROPERTY}=${checkedUid(guest)}`, dataset);
  }

  async #properties(dataset: string): Promise<Properties | undefined> {
    return (await this.#zfs.properties([dataset])).get(dataset);
  }

  /** Where the dataset is mounted; mounts it when it is not. */
  async #mounted(dataset: string, properties: Properties | undefined): Promise<string> {
    const mountpoint = properties?.get("mountpoint")?.value;
    if (mountpoint === undefined || !mountpoint.startsWith("/")) {
      throw new QuorateError(
        "NoMountpoint",
        `dataset ${dataset} has mountpoint ${mountpoint}; set one that is inherited on ${this.#dataset}`,
      );
    }
    if (properties?.get("mounted")?.value !== "yes") await this.#zfs.change("mount", dataset);
    return mountpoint;
  }

  async #requireStorage(): Promise<void> {
    try {
      await this.#zfs.datasets(this.#dataset, 0);
    } catch (error) {
      throw new QuorateError(
        "StorageMissing",
        `storage "${this.name}": dataset ${this.#dataset} is not on this host; create it, or list the nodes that have it in the Cluster`,
        { cause: error },
      );
    }
  }

  #of(id: VolumeId): string {
    return datasetOf(this.#dataset, id);
  }
}

function replicaOf(properties: Properties): string | undefined {
  return localOf(properties, REPLICA_PROPERTY);
}

/** @returns the uid of the Guest object in the dataset: this guest's, or undefined. @throws QuorateError OtherGuest */
function requireOwner(dataset: string, properties: Properties, guest: string | undefined): string | undefined {
  const whose = localOf(properties, GUEST_PROPERTY);
  requireGuest(dataset, whose, guest, adopt(dataset, guest));
  return whose;
}

function adopt(dataset: string, guest: string | undefined): string {
  return `zfs set ${GUEST_PROPERTY}=${guest ?? "<uid>"} ${dataset}`;
}
