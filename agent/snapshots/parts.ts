import type { Guest, ReplicationJob } from "../../crds/index.ts";
import type { Guests } from "../guests/index.ts";
import type { NodeAgentOptions } from "../options.ts";
import type { GuestLocks, Holder } from "../runtime/index.ts";
import type { Storages } from "../storage/index.ts";
import type { ConsistentSets } from "./sets.ts";

/** What snapshots, restores and sources need of their agent. */
export interface SnapshotParts
  extends Pick<NodeAgentOptions, "node" | "namespace" | "host" | "client" | "clock" | "log" | "random"> {
  readonly caches: {
    guest(name: string): Guest | undefined;
    guests(): readonly Guest[];
    jobs(): readonly ReplicationJob[];
    continues(): boolean;
    /** Is called when a Guest, a job or the Cluster has changed. @returns what ends that */
    subscribe(onChange: () => void): () => void;
  };
  readonly storages: Pick<Storages, "of" | "localVolumes">;
  readonly sets: ConsistentSets;
  readonly drivers: Pick<Guests, "quiesce">;
  readonly locks: GuestLocks;
  /**
   * Sends a stopped guest's disks to its copies. Nothing else would before the next scheduled run, not even a shutdown.
   * Never throws.
   */
  readonly sendLast: (guest: Guest, signal: AbortSignal) => Promise<void>;
  /** See `StoppedGuests`. */
  readonly stopped: {
    isAtRest(guest: Guest): Promise<boolean>;
    whileStopped(
      guest: string,
      restore: Omit<Holder, "operation">,
      work: () => Promise<void>,
      signal?: AbortSignal,
    ): Promise<void>;
  };
}
