/** Snapshots all volumes of a guest at one moment. The resulting snapshots share a name, and are called a set. */
import type { SnapshotConsistency } from "../../../crds/index.ts";
import { QuorateError } from "../../../lib/errors.ts";
import type { ReleaseHold } from "../../guests/drivers/index.ts";
import type { Host } from "../../host/index.ts";
import type { JobId, ReplicationStorage, Stamp, VolumeRef, VolumeState } from "../../storage/drivers/index.ts";
import { requireNoRestore } from "./restore-journal.ts";

export interface SetOrder {
  readonly host: Host;
  /** The id of the replication job that owns the snapshots. User, backup and mirror snapshots have reserved ids. */
  readonly owner: JobId;
  /** The name that the snapshot gets on every volume. */
  readonly name: string;
  /** Volumes with the same `storage` object are snapshotted together. */
  readonly volumes: readonly { readonly ref: VolumeRef; readonly storage: ReplicationStorage }[];
  /** Reads the current states of `volumes`, in the same order. */
  readonly inspect: () => Promise<VolumeState[]>;
  readonly quiesce: (level: "Freeze" | "Pause") => Promise<ReleaseHold>;
  readonly stamp?: Stamp | undefined;
  /** The node that the snapshot will be replicated to. A storage driver may mark it as that node's base right away. */
  readonly newestOn?: string | undefined;
  /** If true, the guest's file systems are not frozen when all its volumes can be snapshotted atomically. */
  readonly skipsFreeze?: boolean | undefined;
  readonly signal?: AbortSignal | undefined;
}

export interface Taken {
  readonly consistency?: SnapshotConsistency | undefined;
  /** A log message about how the guest was quiesced. */
  readonly note?: string | undefined;
}

/**
 * Quiesces the guest, snapshots its volumes and resumes it. The caller holds the guest's snapshot mutex.
 * @throws QuorateError `Locked` while the disks are being restored, `SnapshotsTooSlow` (a retry may quiesce the guest
 * for longer), `CannotPause`, and storage errors
 */
export async function takeSet(order: SetOrder): Promise<Taken> {
  const { host, owner, name, volumes, signal } = order;
  if (volumes[0] === undefined) throw new QuorateError("NothingToReplicate", "the guest has no volume to snapshot");
  await requireNoRestore(host, volumes[0].ref.vmid);
  const groups = [...Map.groupBy(volumes, ({ storage }) => storage)];
  const atOnce = volumes.length === 1 || (groups.length === 1 && (await volumes[0].storage.atomicSnapshots()));
  // The flush only saves time. If the storage has a fault, the snapshots report it.
  if (!atOnce) for (const [storage] of groups) await storage.flush?.().catch(() => {});
  signal?.throwIfAborted();
  const untouched: ReleaseHold = async () => ({ consistency: "Crash" });
  const release = atOnce && order.skipsFreeze ? untouched : await order.quiesce(atOnce ? "Freeze" : "Pause");
  let released: ReturnType<ReleaseHold> | undefined;
  const resume = () => {
    released ??= release();
    // The failure is handled below. Until then, an unhandled rejection would crash the agent.
    released.catch(() => {});
    return released;
  };
  let taken: Taken;
  try {
    for (const [storage, group] of groups)
      await storage.snapshot(
        group.map(({ ref }) => ref),
        name,
        owner,
        order.stamp,
        order.newestOn,
        storage === groups.at(-1)?.[0] ? resume : undefined,
      );
  } finally {
    const held = await resume().catch(async (error: unknown) => {
      if (!atOnce) await discard(order).catch(() => {});
      throw error;
    });
    taken = held ?? {};
  }
  return taken;
}

/** Destroys the snapshots just taken. Used if they may be inconsistent, because the guest could write between them. */
async function discard({ owner, name, volumes, inspect }: SetOrder): Promise<void> {
  const now = await inspect();
  for (const [i, { storage, ref }] of volumes.entries())
    await storage.discard(ref, owner, now[i]?.versions.filter((snapshot) => snapshot.name === name) ?? []);
}
