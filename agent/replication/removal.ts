import { classify, QuorateError } from "../../lib/errors.ts";
import { type GuestVolume, type JobId, neededBy, type StorageDriver } from "../storage/index.ts";
import type { ReplicationTarget } from "./target.ts";

/** The agent of the guest's node sets this condition on a deleted job. It is True when the copies are gone. The controller waits for that. */
export const COPIES_REMOVED = "CopiesRemoved";

/** The controllers' permission to remove the copies. They give it only if the job was deleted without its namespace, Cluster or Guest. */
export const COPIES_UNWANTED = "CopiesUnwanted";

export interface RemovalParts {
  readonly job: JobId;
  /** This node. The caller has checked that the guest lives here and last ran here. */
  readonly source: string;
  /** The nodes that may have a copy of this job. */
  readonly targets: readonly string[];
  /** The nodes of the cluster. */
  readonly nodes: readonly string[];
  /** The nodes that may have a copy of another job of the guest. */
  readonly mayHave: readonly string[];
  readonly volumes: readonly GuestVolume[];
  readonly storage: (name: string) => StorageDriver | undefined;
  readonly client: (target: string) => Promise<Pick<ReplicationTarget, "remove">>;
}

/**
 * Removes the copies of a deleted job. First come the copies on other nodes. Each node refuses if the volume is no copy of this job, or if the
 * guest runs or last ran there. Then this node removes the job's versions. This can be interrupted and repeated.
 * @returns what was kept, and why
 * @throws QuorateError when a node that may have a copy could not be asked
 */
export async function removeCopies(parts: RemovalParts): Promise<string[]> {
  const { job, source, targets, nodes, volumes, storage } = parts;
  const left: string[] = [];
  for (const node of targets) {
    if (node === source) continue;
    if (!nodes.includes(node)) {
      left.push(`${node} is no node of the cluster any more`);
      continue;
    }
    const client = await parts.client(node);
    for (const volume of volumes) {
      try {
        await client.remove(job, volume);
      } catch (error) {
        const { reason, message } = classify(error);
        if (reason !== "NotOurs") throw error;
        left.push(message);
      }
    }
  }
  for (const volume of volumes) await forgetHere(parts, volume, storage(volume.storage));
  return left;
}

/** Bases of other nodes stay. A later job to such a node removes them. */
async function forgetHere(
  { job, source, targets, nodes, mayHave }: RemovalParts,
  volume: GuestVolume,
  driver: StorageDriver | undefined,
): Promise<void> {
  if (driver === undefined) {
    const message = `storage "${volume.storage}" of volume "${volume.volume}" is not on this node`;
    throw new QuorateError("StorageMissing", message);
  }
  const { replication } = driver;
  if (replication === undefined) return;
  const [state] = await driver.inspect([volume]);
  if (state?.exists !== true) return;
  const counts = (node: string) => node !== source && !targets.includes(node) && nodes.includes(node);
  const needed = new Set(neededBy(state, { counts, mayHave }).map(({ id }) => id));
  const own = state.versions.filter((version) => version.job === job && !needed.has(version.id));
  await replication.mark(
    volume,
    targets.map((node) => ({ node })),
  );
  await replication.discard(volume, job, own);
  await replication.moveCursor?.(volume, undefined, state.cursors?.filter((cursor) => cursor.job === job) ?? []);
  const others = state.versions.filter((version) => version.holds > 0 && version.job !== job);
  await replication.release(
    volume,
    job,
    others.map(({ name }) => name),
  );
}
