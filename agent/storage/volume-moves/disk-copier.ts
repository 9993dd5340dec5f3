import type { Disk } from "../../guests/drivers/index.ts";
import type { FileSystem, GuestVolume } from "../drivers/index.ts";

/** One volume on two storages of this host. Both name the Guest's uid. */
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

/** Copies a guest's own disk to another storage of its host. It never changes the content of `from`. */
export interface DiskCopier {
  /**
   * Creates `to`, which must not exist, as an active disk of the guest. It is empty, or has the content of the last
   * snapshot.
   * @param snapshots the names of snapshots of `from`, oldest first. `to` gets them with their ids, stamps and holds;
   * see `keepsSnapshots`
   */
  create(pair: DiskPair, snapshots: readonly string[], options: CopyOptions): Promise<Disk>;
  /**
   * Durably copies the content of `from` to `to`. Blocks that `to` shares with its snapshots stay shared.
   * @param source `AtRest`: `from` is not written to. `Snapshot`: a container writes to it, so a temporary snapshot is
   * read. `Tracked`: a machine writes to it, and a QEMU mirror recopies the blocks written meanwhile.
   */
  sync(pair: DiskPair, source: SyncMode, options: CopyOptions): Promise<void>;
  /** Flushes writes to a disk from `create`, so that its next snapshot includes them. */
  flush(disk: Disk): Promise<void>;
  /** Removes what an interrupted call has left, apart from `to`. It can be repeated. */
  cleanUp(pair: Pick<DiskPair, "from" | "to">): Promise<void>;
}
