import { QuorateError } from "../../lib/errors.ts";
import type { ActiveVolume } from "./incoming.ts";
import { type VolumeId, volumeName } from "./names.ts";
import type { Version } from "./version.ts";
import type { VolumeState } from "./volume-state.ts";

/**
 * The disks that synchronous replication writes to. A copy has at most one clone, and receives snapshots as without it.
 * Each operation can be interrupted and repeated.
 */
export interface SyncClones {
  /**
   * Replaces the clone with a durable one of the copy's newest snapshot. Errors: `StaleData`
   * @returns it, the id of that snapshot, and the path of a second clone for test writes
   */
  create(id: VolumeId): Promise<ActiveVolume & { readonly version: string; readonly scratch: string }>;
  /**
   * As `IncomingCopies.open`, but the disk durably has the clone's content. Nothing may write to the clone. Errors:
   * `DataMissing`, `StaleData`
   */
  stage(id: VolumeId): Promise<void>;
  remove(id: VolumeId): Promise<void>;
}

/** @throws QuorateError StaleData */
export function newestOfCopy({ id, replicaOf, versions }: VolumeState): Version {
  const newest = versions.at(-1);
  if (replicaOf !== undefined && newest !== undefined) return newest;
  throw new QuorateError("StaleData", `volume ${volumeName(id)} is no copy on this host`);
}

export function cloneMissing(clone: string): QuorateError {
  return new QuorateError("DataMissing", `the synchronous copy ${clone} is not on this host`);
}
