import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { QuorateError } from "../../../../../lib/errors.ts";
import type { Host } from "../../../../host/index.ts";
import { marksOfTakeOver } from "../../base-tracker.ts";
import { ensureDiskFile, growDiskFile } from "../../disk-file.ts";
import { otherGuest, requireGuest } from "../../guest-mark.ts";
import type {
  ActiveVolume,
  FoundVolume,
  ReplicationStorage,
  StorageDriver,
  VolumeId,
  VolumeState,
} from "../../index.ts";
import { volumeOf } from "../../names.ts";
import { folderSpace } from "../../space.ts";
import { type About, mark, snapshotsOf, ToyFolder } from "./toy-folder.ts";
import { ToyReplication } from "./toy-replication.ts";

export class ToyStorage implements StorageDriver {
  readonly type = "Toy";
  readonly shared = false;
  readonly name: string;
  readonly replication: ReplicationStorage;
  readonly #host: Host;
  readonly #path: string;

  constructor(host: Host, { name, path }: { readonly name: string; readonly path: string }) {
    this.#host = host;
    this.name = name;
    this.#path = path;
    this.replication = new ToyReplication(path);
  }

  async ensureVolume(id: VolumeId, options: { sizeBytes: number; image?: string; guest?: string }) {
    this.#requireStorage();
    const folder = new ToyFolder(this.#path, id);
    const before = folder.about();
    requireGuest(folder.path, before?.guest, options.guest, `edit ${folder.path}/about.json`);
    if (before?.replicaOf !== undefined)
      throw new QuorateError("VolumeIsReplica", `${folder.path} is the target of job ${before.replicaOf}`);
    if (before !== undefined && before.guest === undefined && existsSync(folder.disk))
      throw otherGuest(folder.path, "does not say of which Guest object it is", `edit ${folder.path}/about.json`);
    folder.say({ ...(before ?? folder.make()), guest: options.guest });
    return { path: await ensureDiskFile(this.#host, folder.path, options) };
  }

  async requireGuest(id: VolumeId, guest: string | undefined): Promise<void> {
    const folder = new ToyFolder(this.#path, id);
    requireGuest(folder.path, folder.about()?.guest, guest, `edit ${folder.path}/about.json`);
  }

  async activate(id: VolumeId, guest?: string): Promise<ActiveVolume> {
    this.#requireStorage();
    await this.requireGuest(id, guest);
    const folder = new ToyFolder(this.#path, id);
    const about = folder.about();
    const newest = about?.versions.at(-1);
    if (about?.replicaOf !== undefined && newest !== undefined) {
      writeFileSync(folder.disk, folder.contentOf(newest));
      mark(id, about, marksOfTakeOver(snapshotsOf(id, about)));
      about.tookOverAt = newest.order;
    }
    if (about === undefined || !existsSync(folder.disk))
      throw new QuorateError("DataMissing", `there is no disk in ${folder.path}`);
    folder.say({ ...about, replicaOf: undefined, guest: about.guest ?? guest });
    return { path: folder.disk, direct: false };
  }

  async grow(id: VolumeId, sizeBytes: number): Promise<boolean> {
    const folder = new ToyFolder(this.#path, id);
    if (folder.about()?.replicaOf !== undefined) throw new QuorateError("VolumeIsReplica", `${folder.path} is a copy`);
    return growDiskFile(this.#host, folder.disk, sizeBytes);
  }

  async deactivate(): Promise<void> {}

  async destroy(id: VolumeId): Promise<void> {
    rmSync(new ToyFolder(this.#path, id).path, { recursive: true, force: true });
  }

  async list(): Promise<FoundVolume[]> {
    this.#requireStorage();
    const ids = readdirSync(this.#path).flatMap((name) => volumeOf(name) ?? []);
    return ids.map((id) => {
      const { guest, replicaOf } = new ToyFolder(this.#path, id).about() ?? {};
      return { id, ...(guest === undefined ? {} : { guest }), ...(replicaOf === undefined ? {} : { replicaOf }) };
    });
  }

  async space() {
    const disks = (await this.list()).map(({ id, replicaOf }) => ({
      vmid: id.vmid,
      isCopy: replicaOf !== undefined,
      file: new ToyFolder(this.#path, id).disk,
    }));
    return folderSpace(this.#host, this.#path, disks);
  }

  async changeOwner(id: VolumeId, from: readonly string[], to: string): Promise<boolean> {
    const folder = new ToyFolder(this.#path, id);
    const about = folder.about();
    if (about?.guest === undefined || !from.includes(about.guest)) return false;
    folder.say({ ...about, guest: to });
    return true;
  }

  async inspect(ids: readonly VolumeId[]): Promise<VolumeState[]> {
    this.#requireStorage();
    return ids.map((id) => {
      const folder = new ToyFolder(this.#path, id);
      const about = folder.about();
      if (about === undefined) return { id, exists: false, versions: [] };
      const { incarnation, guest, replicaOf, tookOverAt, stamp } = about;
      return {
        id,
        exists: true,
        versions: snapshotsOf(id, about),
        incarnation,
        writtenBytes: written(folder, about),
        ...(guest === undefined ? {} : { guest }),
        ...(replicaOf === undefined ? {} : { replicaOf }),
        ...(tookOverAt === undefined ? {} : { tookOverAt }),
        ...(stamp === undefined || replicaOf !== undefined ? {} : { stamp }),
      };
    });
  }

  #requireStorage(): void {
    if (existsSync(this.#path)) return;
    throw new QuorateError("StorageMissing", `storage "${this.name}": ${this.#path} is not on this host`);
  }
}

/** The disk's size if it changed after the newest snapshot, otherwise 0. Always 0 for a copy. */
function written(folder: ToyFolder, { replicaOf, versions }: About): number {
  const newest = versions.at(-1);
  if (replicaOf !== undefined || !existsSync(folder.disk)) return 0;
  const disk = readFileSync(folder.disk);
  return newest !== undefined && disk.equals(folder.contentOf(newest)) ? 0 : disk.length;
}
