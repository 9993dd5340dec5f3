import type { Disk } from "../../agent/guests/drivers/index.ts";
import type { CopyOptions, DiskCopier, DiskPair } from "../../agent/operations/volume-moves/index.ts";
import { volumeName } from "../../agent/storage/drivers/index.ts";
import { QuorateError } from "../../lib/errors.ts";
import { pathOf, volumeAt } from "../disks/pool.ts";
import type { PoolAccess } from "../disks/pool-access.ts";
import { TORN } from "../disks/records.ts";
import type { MoveStep } from "./steps.ts";

/** Copies disks between the pools of a simulated host. */
export class MemoryCopier implements DiskCopier {
  readonly #access: PoolAccess;
  readonly #reached: (step: MoveStep, vmid: number) => void;

  constructor(access: PoolAccess, reached: (step: MoveStep, vmid: number) => void) {
    this.#access = access;
    this.#reached = reached;
  }

  async create({ from, to, sizeBytes }: DiskPair, names: readonly string[], { signal }: CopyOptions): Promise<Disk> {
    this.#reached("create", to.vmid);
    const pool = await this.#access.on(to.storage).allocate();
    if (pool.find(to) !== undefined) throw new QuorateError("NameTaken", `${volumeName(to)} exists already`);
    const id = { vmid: to.vmid, volume: to.volume };
    const made = pool.put({ id, guest: to.guest, content: TORN, sizeBytes, snapshots: [] });
    for (const name of names) {
      await this.#access.copy(signal);
      const source = (await this.#access.on(from.storage).read()).get(from);
      const snapshot = source.snapshots.find((each) => each.name === name);
      if (snapshot === undefined) throw new QuorateError("DataMissing", `${volumeName(from)} has no ${name}`);
      await this.#access.on(to.storage).allocate();
      made.snapshots.push({ ...snapshot, order: pool.world.next(), heldBy: new Set(snapshot.heldBy), newestOn: [] });
      made.content = snapshot.content;
    }
    return { volume: to.volume, path: pathOf(to.storage, volumeName(to)), direct: false };
  }

  async sync({ from, to }: DiskPair, source: string, { signal, onProgress }: CopyOptions): Promise<void> {
    this.#reached("copy", to.vmid);
    const [reader, writer] = [this.#access.on(from.storage), this.#access.on(to.storage)];
    const { content } = (await reader.read()).get(from);
    const pool = await writer.allocate();
    const began = pool.world.next();
    pool.get(to).content = TORN;
    await this.#access.copy(signal);
    const isUnchanged = (await reader.read()).get(from).content === content;
    const volume = (await writer.allocate()).get(to);
    if (isUnchanged || source === "Snapshot") volume.content = content;
    volume.syncBegan = began;
    onProgress?.(volume.sizeBytes, volume.sizeBytes);
  }

  async flush({ path }: Disk): Promise<void> {
    const { storage, id } = volumeAt(path);
    const volume = (await this.#access.on(storage).change()).get(id);
    if (volume.cached !== undefined) Object.assign(volume, { content: volume.cached.content, cached: undefined });
  }

  async cleanUp(): Promise<void> {}
}
