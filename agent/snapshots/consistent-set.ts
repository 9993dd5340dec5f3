/** The one way to snapshot all volumes of a guest at one moment. A set is the versions that have the same name. */
import type { SnapshotConsistency } from "../../crds/index.ts";
import { QuorateError } from "../../lib/errors.ts";
import type { ReleaseHold } from "../guests/index.ts";
import type { Host } from "../host/index.ts";
import type { JobId, ReplicationStorage, Stamp, VolumeRef, VolumeState } from "../storage/index.ts";
import { requireNoRestore } from "./restore-journal.ts";

export interface SetOrder {
  readonly host: Host;
  /** A replication job, or `ownerId`. */
  readonly owner: JobId;
  /** See `snapshotName`. */
  readonly name: string;
  /** Volumes with the same `storage` object are snapshot together. */
  readonly volumes: readonly { readonly ref: VolumeRef; readonly storage: ReplicationStorage }[];
  /** The present states of these volumes, in their order. */
  readonly inspect: () => Promise<VolumeState[]>;
  readonly quiesce: (level: "Freeze" | "Pause") => Promise<ReleaseHold>;
  readonly stamp?: Stamp | undefined;
  /** See `ReplicationStorage.snapshot`. */
  readonly newestOn?: string | undefined;
  /** Where one snapshot shows one moment, the guest is not even frozen. */
  readonly sparesGuest?: boolean | undefined;
  readonly signal?: AbortSignal | undefined;
}

export interface Taken {
  readonly consistency?: SnapshotConsistency | undefined;
  /** For a log. */
  readonly note?: string | undefined;
}

/**
 * Quiesces the guest, snapshots its volumes and resumes it. The caller has the guest's turn for making versions.
 * Errors: `Locked` during a restore, `SnapshotsTooSlow` (the next try gets more time), `CannotPause`, and those of the
 * storages.
 */
export async function takeSet(order: SetOrder): Promise<Taken> {
  const { host, owner, name, volumes, signal } = order;
  if (volumes[0] === undefined) throw new QuorateError("NothingToReplicate", "the guest has no volume to snapshot");
  await requireNoRestore(host, volumes[0].ref.vmid);
  const groups = [...Map.groupBy(volumes, ({ storage }) => storage)];
  const atOnce = volumes.length === 1 || (groups.length === 1 && (await volumes[0].storage.atomicSnapshots()));
  signal?.throwIfAborted();
  const untouched: ReleaseHold = async () => ({ consistency: "Crash" });
  const release = atOnce && order.sparesGuest ? untouched : await order.quiesce(atOnce ? "Freeze" : "Pause");
  let taken: Taken;
  try {
    for (const [storage, group] of groups)
      await storage.snapshot(
        group.map(({ ref }) => ref),
        name,
        owner,
        order.stamp,
        order.newestOn,
      );
  } finally {
    const held = await release().catch(async (error: unknown) => {
      if (!atOnce) await discard(order).catch(() => {});
      throw error;
    });
    taken = held ?? {};
  }
  return taken;
}

/** Snapshots of different moments must not stay, where they look like a set to go back to. */
async function discard({ owner, name, volumes, inspect }: SetOrder): Promise<void> {
  const now = await inspect();
  for (const [i, { storage, ref }] of volumes.entries())
    await storage.discard(ref, owner, now[i]?.versions.filter((version) => version.name === name) ?? []);
}
