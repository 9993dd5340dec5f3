/** The agent's interface to a backup repository, and its implementation with restic. */
import { classify, QuorateError } from "../../../lib/errors.ts";
import { type ExportOrder, listExports, type StoredExport, saveExport } from "./exports.ts";
import { type FilesOrder, saveFiles } from "./files.ts";
import type { Label, StoredBackup } from "./format.ts";
import { load, type OpenBackup, openBackup, type Target, type WantedBackup } from "./load.ts";
import { type Boot, removeDeadLock } from "./locks.ts";
import { Restic } from "./restic.ts";
import { type Saved, type SaveOrder, save } from "./save.ts";

/** How much backup data `restic check` reads: none, all, or `--read-data-subset=<part>/<of>`. */
export type DataSubset = "none" | "all" | { readonly part: number; readonly of: number };

export interface Repository {
  readonly signal: AbortSignal;
  /** Reads the restic repository's unique id. @throws QuorateError StoreMissing */
  id(): Promise<string>;
  /** Initializes the repository, and returns its id. */
  create(): Promise<string>;
  /** Lists backups, oldest first. `hasGaps` means that some snapshots could not be read. */
  listing(of?: Pick<Label, "guest" | "namespace">): Promise<{ stored: StoredBackup[]; hasGaps: boolean }>;
  /** Reads a small file of a backup. */
  read(id: string, file: string): Promise<string>;
  save(order: SaveOrder): Promise<Saved>;
  saveFiles(order: FilesOrder): Promise<Saved>;
  /** Finds a complete backup, and reads its `backup.json`. @throws QuorateError BackupNotFound */
  open(wanted: WantedBackup): Promise<OpenBackup>;
  load(
    backup: OpenBackup,
    targets: readonly Target[],
    onProgress?: (bytes: number, total: number) => void,
  ): Promise<void>;
  saveExport(order: ExportOrder): Promise<void>;
  /** Lists the saved exports of a namespace's Kubernetes objects, oldest first. */
  exports(namespace: string): Promise<StoredExport[]>;
  /** Runs `restic forget` on these snapshot ids. Restic may report success even if the store refused the deletion. */
  forget(ids: readonly string[]): Promise<void>;
  prune(): Promise<void>;
  /** Runs `restic check`. @returns any damage found @throws QuorateError `StoreLocked` during a concurrent prune */
  check(subset: DataSubset): Promise<QuorateError | undefined>;
  /**
   * Removes lost data from restic's index, so that new backups upload it again. Keeps all snapshots and readable data.
   * @param folder receives a copy of each damaged file
   * @returns the short ids of the snapshots that lack data
   */
  repair(folder: string): Promise<string[]>;
  removeDeadLock(self: Boot, fences: ReadonlyMap<string, number>): Promise<void>;
}

const IDS_PER_FORGET = 1000;
/** A repair gives up if more restic pack files than this are damaged, because the hardware is probably failing. */
const MAX_REPAIRED_PACKS = 32;

export class ResticRepository extends Restic implements Repository {
  async id(): Promise<string> {
    return JSON.parse(await this.run(["cat", "config", "--no-lock"])).id;
  }

  async create(): Promise<string> {
    return JSON.parse(await this.run(["init", "--json"])).id;
  }

  save(order: SaveOrder): Promise<Saved> {
    return save(this, order);
  }

  saveFiles(order: FilesOrder): Promise<Saved> {
    return saveFiles(this, order);
  }

  open(wanted: WantedBackup): Promise<OpenBackup> {
    return openBackup(this, wanted);
  }

  load(...args: Parameters<Repository["load"]>): Promise<void> {
    return load(this, ...args);
  }

  saveExport(order: ExportOrder): Promise<void> {
    return saveExport(this, order);
  }

  exports(namespace: string): Promise<StoredExport[]> {
    return listExports(this, namespace);
  }

  async forget(ids: readonly string[]): Promise<void> {
    for (let at = 0; at < ids.length; at += IDS_PER_FORGET)
      await this.run(["forget", ...ids.slice(at, at + IDS_PER_FORGET)]);
  }

  async prune(): Promise<void> {
    await this.run(["prune", "--quiet", "--cleanup-cache"]);
  }

  /**
   * Runs `restic check` without a lock, so that backups continue. A concurrent prune can then resemble damage, so
   * damage is reported only if a second check confirms it.
   */
  async check(subset: DataSubset): Promise<QuorateError | undefined> {
    if ((await this.#check(subset)).damage === undefined) return undefined;
    await this.run(["cat", "config"]).catch((error: unknown) => {
      // `restic cat config` only probes for a concurrent prune, which makes it fail with `StoreLocked`. Ignore other
      // errors: a full or read-only store fails the probe, but can still be checked.
      if (classify(error).reason === "StoreLocked") throw error;
    });
    return (await this.#check(subset)).damage;
  }

  async repair(folder: string): Promise<string[]> {
    await this.run(["repair", "index", "--quiet"]);
    const { packs } = await this.#check("all");
    if (packs.length > MAX_REPAIRED_PACKS)
      throw new QuorateError("StoreDamaged", `${packs.length} files are damaged; check the store's hardware`);
    if (packs.length > 0) {
      await this.host.folders.remove(folder);
      await this.host.folders.make(folder, 0o700);
      await this.run(["repair", "packs", "--quiet", ...packs], { folder });
    }
    const report = await this.run(["repair", "snapshots", "--dry-run", "--no-lock"]);
    return report
      .split(/^snapshot (?=[0-9a-f]{8} of )/m)
      .filter((section) => /^would (save new|delete empty) snapshot/m.test(section))
      .map((section) => section.slice(0, 8));
  }

  removeDeadLock(self: Boot, fences: ReadonlyMap<string, number>): Promise<void> {
    return removeDeadLock(this, self, fences);
  }

  async #check(subset: DataSubset): Promise<{ damage?: QuorateError; packs: readonly string[] }> {
    const { part, of } = typeof subset === "string" ? { part: 1, of: 1 } : subset;
    const data = subset === "none" ? [] : [`--read-data-subset=${part}/${of}`];
    let packs: readonly string[] = [];
    try {
      await this.run(["check", "--no-lock", "--json", ...data], {
        onMessage: ({ broken_packs }) => {
          packs = broken_packs ?? packs;
        },
      });
      return { packs };
    } catch (error) {
      if (classify(error).reason !== "StoreDamaged") throw error;
      return { damage: classify(error), packs };
    }
  }
}
