import { QuorateError } from "../../../lib/errors.ts";
import type { ActiveVolume } from "./incoming.ts";
import { type VolumeId, volumeName } from "./names.ts";
import type { Snapshot } from "./snapshot.ts";
import type { VolumeState } from "./volume-state.ts";

/**
 * The writable clones that synchronous replication writes to. A copy has at most one, and keeps receiving snapshots
 * independently of it. Each operation can be interrupted and repeated.
 */
export interface SyncClones {
  /**
   * Creates a durable clone of the copy's newest snapshot, replacing any previous clone. Errors: `StaleData`
   * @returns the clone, the snapshot's id (`version`), and a throwaway clone that health probes write to (`scratch`)
   */
  create(id: VolumeId): Promise<ActiveVolume & { readonly version: string; readonly scratch: string }>;
  /**
   * Durably applies the clone's synchronous writes, which must have stopped, to the copy that it was cloned from. This
   * is reversible until `IncomingCopies.keep`. Errors: `DataMissing`, `StaleData`
   */
  stage(id: VolumeId): Promise<void>;
  /**
   * Turns the clone, if it exists, into a recovery point. That needs neither space nor the copy.
   * @param guest the uid of the Guest
   */
  keep(id: VolumeId, guest: string | undefined, wallMs: number): Promise<void>;
  /** How many bytes `stage` would write. Absent if it writes none. */
  stagedBytes?(id: VolumeId): Promise<number>;
  /** Why flushed writes to the clone would not survive a power loss, and the remedy. */
  whyNotDurable?(): Promise<string | undefined>;
  remove(id: VolumeId): Promise<void>;
}

/** The newest snapshot of a copy. @throws QuorateError StaleData if the volume is not a copy, or has no snapshot */
export function newestOfCopy({ id, replicaOf, versions }: VolumeState): Snapshot {
  const newest = versions.at(-1);
  if (replicaOf !== undefined && newest !== undefined) return newest;
  throw new QuorateError("StaleData", `volume ${volumeName(id)} is no copy on this host`);
}

export function cloneMissing(clone: string): QuorateError {
  return new QuorateError("DataMissing", `the synchronous copy ${clone} is not on this host`);
}
