import type { DiskReport, Guest, ReplicationJob } from "../../../crds/index.ts";
import type { NodeContext } from "../../context.ts";
import type { Guests } from "../../guests/drivers/index.ts";
import type { Holder } from "../../runtime/index.ts";
import type { Storages } from "../../storage/drivers/index.ts";
import type { ConsistentSets } from "./sets.ts";

/** The dependencies of the reconcilers that take snapshots, restore them, and create disks from a `source`. */
export interface SnapshotParts
  extends Pick<NodeContext, "node" | "namespace" | "host" | "client" | "clock" | "log" | "random" | "locks"> {
  readonly caches: {
    guest(name: string): Guest | undefined;
    guests(): readonly Guest[];
    jobs(): readonly ReplicationJob[];
    isAdopted(): boolean;
    /** Calls `onChange` when a Guest, a job or the Cluster changes. @returns a function that unsubscribes */
    subscribe(onChange: () => void): () => void;
  };
  readonly storages: Pick<Storages, "of" | "localVolumes">;
  readonly inventory: { disksOf(guest: Guest): readonly DiskReport[]; subscribe(onChange: () => void): void };
  readonly sets: ConsistentSets;
  readonly drivers: Pick<Guests, "quiesce">;
  /** See `NodeReplication.finalSync`. A stopped guest's disks would otherwise wait for the next scheduled run. */
  readonly finalSync: (guest: Guest, signal: AbortSignal) => Promise<string | undefined>;
  /** Checks that a guest is stopped, and keeps it stopped while a restore changes its disks. */
  readonly stopped: {
    isAtRest(guest: Guest): Promise<boolean>;
    whileStopped(
      guest: string,
      restore: Omit<Holder, "operation"> & { readonly confirm?: () => Promise<void> },
      work: () => Promise<void>,
      signal?: AbortSignal,
    ): Promise<void>;
  };
}
