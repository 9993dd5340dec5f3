import { classify, QuorateError } from "../../lib/errors.ts";
import {
  type GuestVolume,
  inspectVolumes,
  type JobId,
  neededBy,
  type StorageDriver,
  type VolumeState,
  volumeName,
} from "../storage/index.ts";
import { type ConflictReason, planVolume } from "./planner.ts";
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
  readonly client: (target: string) => Promise<Pick<ReplicationTarget, "describe" | "remove">>;
}

/**
 * Removes the copies of a deleted job. Nothing is removed unless this node has all data of all copies. First come the copies on other nodes. Each
 * node refuses if the volume is no copy of this job, or if the guest runs or last ran there. Then this node removes the job's versions. This can be
 * interrupted and repeated.
 * @returns what was kept, and why
 * @throws QuorateError when a node that may have a copy could not be asked, or a copy has data that this node lacks
 */
export async function removeCopies(parts: RemovalParts): Promise<string[]> {
  const { job, source, targets, nodes, volumes } = parts;
  const others = targets.filter((node) => node !== source);
  const disks = await inspectVolumes(volumes, (volume) => driverOf(parts, volume));
  const clients = [];
  for (const node of others.filter((each) => nodes.includes(each))) {
    const client = await parts.client(node);
    const copies = await client.describe(volumes);
    for (const [i, disk] of disks.entries()) requireRedundant(parts, disk, copies[i], node);
    clients.push(client);
  }
  const left: string[] = [];
  for (const client of clients)
    for (const volume of volumes) {
      try {
        await client.remove(job, volume);
      } catch (error) {
        const { reason, message } = classify(error);
        if (reason !== "NotOurs") throw error;
        left.push(message);
      }
    }
  for (const volume of volumes) await forgetHere(parts, volume);
  const gone = others.filter((node) => !nodes.includes(node));
  return [...left, ...gone.map((node) => `${node} is no node of the cluster any more`)];
}

/**
 * The objects say only where the guest ran last. Its disk there may be lost, recreated or restored from a backup since, so the snapshots decide.
 * @throws QuorateError when the job's copy on `node` has data that `disk` lacks
 */
function requireRedundant(
  { job, source }: RemovalParts,
  disk: VolumeState,
  copy: VolumeState | undefined,
  node: string,
): void {
  if (copy?.exists !== true || copy.replicaOf !== job) return;
  const refusal = (reason: ConflictReason, why: string) =>
    new QuorateError(reason, `no copy is removed: ${volumeName(disk.id)} on ${node} ${why}`);
  if (!disk.exists || disk.replicaOf !== undefined)
    throw refusal("DataMissing", `may be all that is left, because ${source} does not have the guest's own disk`);
  // Whether the disk may be sent says nothing about its data.
  const { encrypted: _, ...data } = disk;
  const plan = planVolume(data, copy);
  const why = `has data that the guest's disk on ${source} lacks`;
  if (plan.kind === "conflict") throw refusal(plan.reason, why);
  if (plan.kind === "incremental" && plan.beyond === "Branch") throw refusal("Diverged", why);
}

function driverOf({ storage }: RemovalParts, volume: GuestVolume): StorageDriver {
  const driver = storage(volume.storage);
  if (driver !== undefined) return driver;
  const message = `storage "${volume.storage}" of volume "${volume.volume}" is not on this node`;
  throw new QuorateError("StorageMissing", message);
}

/** Bases of other nodes stay. A later job to such a node removes them. */
async function forgetHere(parts: RemovalParts, volume: GuestVolume): Promise<void> {
  const { job, source, targets, nodes, mayHave } = parts;
  const driver = driverOf(parts, volume);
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
