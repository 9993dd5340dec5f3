import type { Disk } from "../../guests/drivers/index.ts";
import type { FileSystem, GuestVolume } from "../../storage/drivers/index.ts";

/** A volume that is being moved: its disk on the old storage (`from`) and on the new one (`to`) of this host. */
export interface DiskPair {
  readonly from: GuestVolume;
  readonly to: GuestVolume;
  /** The current disk's size or, for a file system, its quota. */
  readonly sizeBytes: number;
  readonly fileSystem?: FileSystem | undefined;
}

export interface CopyOptions {
  readonly signal: AbortSignal;
  readonly onProgress?: (copiedBytes: number, totalBytes?: number) => void;
}

export type SyncMode = "AtRest" | "Snapshot" | "Tracked";

/** Copies a guest's disk to another storage of its host, without changing the original's content. */
export interface DiskCopier {
  /**
   * Creates the writable disk `pair.to`, which must not exist. It is empty, or has the content of the last snapshot.
   * @param snapshots the snapshots of `pair.from` to transfer, oldest first. They keep their ids, stamps and deletion
   * protection. The storages must be compatible; see `keepsSnapshots`
   */
  create(pair: DiskPair, snapshots: readonly string[], options: CopyOptions): Promise<Disk>;
  /**
   * Durably copies the content of `from` to `to`. Blocks that `to` shares with its snapshots stay shared.
   * @param source `AtRest`: `from` is not written to. `Snapshot`: a container writes to it, so a temporary snapshot is
   * read. `Tracked`: a machine writes to it, and a QEMU mirror recopies the blocks written meanwhile.
   */
  sync(pair: DiskPair, source: SyncMode, options: CopyOptions): Promise<void>;
  /** Flushes writes to a disk on the new storage, so that its next snapshot includes them. */
  flush(disk: Disk): Promise<void>;
  /** Removes an interrupted storage move's temporary snapshot and partial receive, but not its new disk. Idempotent. */
  cleanUp(pair: Pick<DiskPair, "from" | "to">): Promise<void>;
}
