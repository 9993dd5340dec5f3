import { QuorateError } from "../../../errors.ts";
import { DISK_FILE } from "../disk-file.ts";
import {
  branchName,
  checkedBranch,
  type KeptBranch,
  type KeptBranches,
  type OpenBranch,
  parseBranchName,
} from "../kept-branches.ts";
import { checkedUid, makerOf, snapshotName, type VolumeId } from "../names.ts";
import { GUEST_PROPERTY, type Properties, REPLACED_PROPERTY, REPLICA_PROPERTY, type ZfsCli } from "./zfs-cli.ts";
import { datasetOf, keptOf, STAGING } from "./zfs-names.ts";
import { localOf, stateOf } from "./zfs-state.ts";
import { requireNothingOfItsOwn } from "./zfs-stream.ts";

const READ_ONLY = ["-o", "canmount=noauto", "-o", "readonly=on"];

/** A kept branch is a read-only clone of a snapshot of its volume. While it is open, a second clone shows that snapshot. */
export class ZfsKept implements KeptBranches {
  readonly #zfs: ZfsCli;
  readonly #dataset: string;

  constructor(zfs: ZfsCli, dataset: string) {
    this.#zfs = zfs;
    this.#dataset = dataset;
  }

  async list(): Promise<KeptBranch[]> {
    const here = [...(await this.#zfs.datasets(this.#dataset, 1))];
    const names = here.flatMap((dataset) => parseBranchName(dataset.slice(this.#dataset.length + 1)) ?? []);
    const known = await this.#zfs.properties(
      names.map(({ name }) => this.#of(name)),
      ["used", REPLACED_PROPERTY],
    );
    return names.flatMap((branch) => {
      const dataset = this.#of(branch.name);
      const own = known.get(dataset);
      if (own === undefined) return [];
      const below = [...known.keys()].filter(
        (name) => name.startsWith(`${dataset}@`) || name.startsWith(`${dataset}/`),
      );
      const hasForeignData = below.some((name) => makerOf(branch.volume, name.split("@")[1] ?? "") === undefined);
      // The data of a replaced disk are those of its snapshot, and the volume has none of them any more.
      const bytes = Number(own.get(causeOf(own) === "Replaced" ? "referenced" : "used")?.value ?? 0);
      return { ...branch, guest: localOf(own, GUEST_PROPERTY), cause: causeOf(own), bytes, hasForeignData };
    });
  }

  poolBytes(): Promise<number> {
    return this.#zfs.poolBytes(this.#dataset);
  }

  async keep(id: VolumeId, wallMs: number): Promise<void> {
    const dataset = datasetOf(this.#dataset, id);
    const { versions, guest } = stateOf(id, dataset, await this.#zfs.properties([dataset]));
    // No job has this id. So the next run after the end of the branch removes the snapshot.
    const snapshot = `${dataset}@${snapshotName(`${id.vmid}-0`, wallMs, new Set(versions.map(({ name }) => name)))}`;
    const marks = ["-o", `${REPLACED_PROPERTY}=yes`];
    if (guest !== undefined) marks.push("-o", `${GUEST_PROPERTY}=${checkedUid(guest)}`);
    await this.#zfs.change("snapshot", snapshot);
    await this.#zfs.change("clone", ...READ_ONLY, ...marks, snapshot, keptOf(this.#dataset, id, wallMs));
    // Userland ZFS mounts every new clone.
    await this.close(branchName(id, wallMs));
  }

  async open(name: string): Promise<OpenBranch> {
    const path = await this.#mount(this.#of(name));
    const origins = await this.#zfs.origins(this.#dataset);
    const origin = origins.get(this.#of(name));
    const own = (await this.#zfs.properties([this.#of(name)], [REPLACED_PROPERTY])).get(this.#of(name));
    // A replaced disk equals its origin.
    if (origin === undefined || own === undefined || causeOf(own) === "Replaced") return { path };
    if (!origins.has(this.#baseOf(name))) await this.#zfs.change("clone", ...READ_ONLY, origin, this.#baseOf(name));
    return { path, basePath: await this.#mount(this.#baseOf(name)) };
  }

  async close(name: string): Promise<void> {
    const both = [this.#of(name), this.#baseOf(name)];
    const known = await this.#zfs.properties(both);
    for (const dataset of both)
      if (known.get(dataset)?.get("mounted")?.value === "yes") await this.#zfs.change("unmount", dataset);
    if (known.has(this.#baseOf(name))) await this.#zfs.change("destroy", "-r", this.#baseOf(name));
  }

  async destroy(name: string): Promise<void> {
    await this.close(name);
    // After an interrupted `branchOff`, only the branch tells that the staged dataset is the volume. Or the volume still depends on it, so never -R.
    if ((await this.#zfs.origins(this.#dataset)).get(this.#of(name))?.includes(`/${STAGING}/`) === true)
      throw new QuorateError(
        "Locked",
        `${this.#of(name)} is needed until the next run has given its volume its name back`,
      );
    await this.#zfs.change("destroy", "-r", this.#of(name));
  }

  /** @returns the path of its disk */
  async #mount(dataset: string): Promise<string> {
    const known = await this.#zfs.properties([dataset]);
    requireNothingOfItsOwn(dataset, known);
    const own = known.get(dataset);
    if (own === undefined) throw new QuorateError("DataMissing", `${dataset} is not on this host`);
    // Userland ZFS does not heed the property readonly when it mounts.
    if (own.get("mounted")?.value !== "yes") await this.#zfs.change("mount", "-o", "ro", dataset);
    return `${own.get("mountpoint")?.value}/${DISK_FILE}`;
  }

  #of(name: string): string {
    return `${this.#dataset}/${checkedBranch(name)}`;
  }

  #baseOf(name: string): string {
    return `${this.#of(name)}.base`;
  }
}

function causeOf(properties: Properties): KeptBranch["cause"] {
  if (localOf(properties, REPLACED_PROPERTY) !== undefined) return "Replaced";
  return localOf(properties, REPLICA_PROPERTY) === undefined ? "NodeLost" : "NewerCopy";
}
