import { QuorateError } from "../../../../lib/errors.ts";
import type { Host } from "../../../host/index.ts";
import { DISK_FILE, runOnFile } from "../disk-file.ts";
import { type VolumeId, volumeName } from "../names.ts";
import {
  checkedRecoveryPoint,
  type OpenRecoveryPoint,
  parseRecoveryPointName,
  type RecoveryPointStorage,
  recoveryPointName,
  type StoredRecoveryPoint,
} from "../recovery-points.ts";
import { folderSpace } from "../space.ts";
import { foldersIn, GUEST_FILE, guestIn, removeFolder } from "./directory-folders.ts";

/**
 * Records which node created a recovery point, as the target of a symlink. `writeFileAtomic` is unsuitable: on shared
 * storage, it would recreate the volume's folder if another node had just renamed it.
 */
const NODE_LINK = "retired-by";
/** Records `StoredRecoveryPoint.successor` in the same way. */
const SUCCESSOR_LINK = "successor";

/**
 * Recovery points on a Directory storage: the renamed folders of volumes that moved to another storage. On a shared
 * storage, only the node that created a recovery point lists it.
 */
export class DirectoryRecoveryPoints implements RecoveryPointStorage {
  readonly #host: Host;
  readonly #path: string;
  readonly #node: string;
  readonly #isShared: boolean;
  readonly #requireRoot: () => Promise<void>;

  constructor(host: Host, path: string, node: string, isShared: boolean, requireRoot: () => Promise<void>) {
    this.#host = host;
    this.#path = path;
    this.#node = node;
    this.#isShared = isShared;
    this.#requireRoot = requireRoot;
  }

  async list(): Promise<StoredRecoveryPoint[]> {
    await this.#requireRoot();
    const names = await foldersIn(this.#host, this.#path, "kept-*");
    const recoveryPoints: StoredRecoveryPoint[] = [];
    for (const point of names.flatMap((name) => parseRecoveryPointName(name) ?? [])) {
      const folder = this.#of(point.name);
      const files = await this.#filesIn(folder);
      const node = files.find(({ name }) => name === NODE_LINK)?.target;
      if (node === undefined || (this.#isShared && node !== this.#node)) continue;
      recoveryPoints.push({
        ...point,
        guest: await guestIn(this.#host, folder),
        cause: "Moved",
        successor: files.find(({ name }) => name === SUCCESSOR_LINK)?.target,
        bytes: files.reduce((sum, { bytes }) => sum + bytes, 0),
        hasForeignData: files.some(({ name }) => ![DISK_FILE, GUEST_FILE, NODE_LINK, SUCCESSOR_LINK].includes(name)),
      });
    }
    return recoveryPoints;
  }

  async poolBytes(): Promise<number> {
    const { used, free } = await folderSpace(this.#host, this.#path, []);
    return used + free;
  }

  async retire(id: VolumeId, wallMs: number, successor?: string): Promise<void> {
    const folder = `${this.#path}/${volumeName(id)}`;
    const run = (command: string, ...args: string[]) => this.#host.run(command, args, { timeoutMs: 30_000 });
    const isThere = async (name: string) => (await foldersIn(this.#host, this.#path, name)).length > 0;
    await this.#requireRoot();
    if (!(await isThere(volumeName(id)))) return;
    let keptAt = wallMs;
    while (await isThere(recoveryPointName(id, keptAt))) keptAt += 1000;
    try {
      await run("ln", "-sfT", "--", this.#node, `${folder}/${NODE_LINK}`);
      const link = `${folder}/${SUCCESSOR_LINK}`;
      await (successor === undefined ? run("rm", "-f", "--", link) : run("ln", "-sfT", "--", successor, link));
      // The folder becomes a recovery point. Make it root-only, so that a running QEMU cannot reopen the disk.
      await run("chmod", "0700", "--", folder);
      await run("mv", "-T", "--", folder, this.#of(recoveryPointName(id, keptAt)));
    } catch (error) {
      // Ignore the error if the volume's folder is gone: on shared storage, another node may have renamed it first.
      if (await isThere(volumeName(id))) throw error;
    }
    await run("sync", "--", this.#path);
  }

  async open(name: string): Promise<OpenRecoveryPoint> {
    const path = `${this.#of(name)}/${DISK_FILE}`;
    if ((await runOnFile(this.#host, "stat", [], path)) !== undefined) return { path };
    throw new QuorateError("DataMissing", `${path} is not on this host`);
  }

  /** Does nothing, because `open` mounts nothing. */
  async close(): Promise<void> {}

  async destroy(name: string): Promise<void> {
    await this.#requireRoot();
    await removeFolder(this.#host, this.#of(name));
  }

  replace(): Promise<void> {
    return this.#refuse();
  }

  show(): Promise<void> {
    return this.#refuse();
  }

  async #refuse(): Promise<void> {
    throw new QuorateError("NotSupported", `${this.#path} is a Directory, which has no snapshots; use ZFS or Btrfs`);
  }

  /** Lists a folder's entries. Tolerates exit code 1, because another node may have removed the folder. */
  async #filesIn(folder: string): Promise<{ name: string; bytes: number; target: string }[]> {
    const args = [folder, "-mindepth", "1", "-maxdepth", "1", "-printf", "%f/%k/%l\\0"];
    const { stdout } = await this.#host.run("find", args, { timeoutMs: 30_000, exitCodes: [0, 1] });
    const rows = stdout.split("\0").flatMap((row) => (row === "" ? [] : [row.split("/")]));
    return rows.map(([name = "", kib, target = ""]) => ({ name, bytes: Number(kib) * 1024, target }));
  }

  #of(name: string): string {
    return `${this.#path}/${checkedRecoveryPoint(name)}`;
  }
}
