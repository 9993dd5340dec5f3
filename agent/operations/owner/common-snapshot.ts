/** Restores consistency after an interrupted replication run has left a guest's volumes at different snapshots. */
import { type FoundDisk, type Guest, rankOf, volumesOf } from "../../../crds/index.ts";
import { QuorateError } from "../../../lib/errors.ts";
import type { NodeContext } from "../../context.ts";
import {
  type CompleteRun,
  discardDuplicates,
  type JobId,
  newestCompleteSet,
  newestRun,
  ownerId,
  type StorageDriver,
  seemsDuplicated,
  type VolumeState,
} from "../../storage/drivers/index.ts";

type Parts = Pick<NodeContext, "clock" | "log">;

/** The run from which the guest starts. @throws QuorateError DataMissing unless the newest one has all `copies` */
export function requireCompleteRun({ metadata }: Guest, node: string, copies: readonly VolumeState[]): CompleteRun {
  const run = newestRun(copies);
  const lacking = copies.find((copy) => !run?.volumes.includes(copy));
  if (run !== undefined && lacking === undefined) return run;
  const why = run
    ? `lacks volume "${lacking?.id.volume}"; remove that volume from the spec to start from it`
    : "has no complete replication run; it can't start here";
  throw new QuorateError("DataMissing", `the copy of Guest "${metadata.name}" on ${node} ${why}`);
}

/** Rolls the copies in `set.ahead` back to the snapshot that all volumes have. Newer data become recovery points. */
export async function rollBackCopies(
  set: CompleteRun,
  job: JobId,
  storageOf: (state: VolumeState) => StorageDriver | undefined,
  { clock, log, guest }: Parts & { readonly guest: string },
): Promise<void> {
  for (const state of set.ahead) {
    const snapshot = state.versions.find((each) => each.name === set.name);
    const replication = storageOf(state)?.replication;
    if (snapshot === undefined || replication === undefined) continue;
    if (seemsDuplicated(state, snapshot) && (await discardDuplicates(replication, state, job, snapshot))) continue;
    // Keep the writes made after `snapshot` as a recovery point: no other node may still have them.
    const kept = await replication.rollBackWithRecoveryPoint(state.id, job, snapshot, clock.wallMs());
    log.warn(
      { guest, volume: state.id.volume, kept },
      `rolled back to ${set.name}; newer data are kept as a recovery point`,
    );
  }
}

/**
 * Makes the copies that an administrator chose as a guest's disks consistent, by rolling them back to their common
 * snapshot. The guest cannot be running: the controllers bind it to a node only afterwards. Idempotent.
 * @param found the guest's disks on this host
 * @returns whether the disks have changed
 */
export async function alignChosenCopies(
  guest: Guest,
  found: readonly FoundDisk[],
  parts: Parts & { readonly storage: (name: string) => StorageDriver | undefined },
): Promise<boolean> {
  const volumes = volumesOf(guest).filter(({ ifMissing }) => ifMissing !== "CreateEmpty");
  const disks = found.filter(
    (disk) =>
      !disk.shared && volumes.some(({ name, storageName }) => name === disk.volume && storageName === disk.storageName),
  );
  const { vmid, uid, replicaOf: job } = disks[0] ?? {};
  if (vmid === undefined || job === undefined) return false;
  // Roll back only copies made within this cluster. For a standby's disks, the mirror chooses the snapshot.
  const isCopy = ({ replicaOf }: FoundDisk) => replicaOf !== undefined && replicaOf !== ownerId(vmid, "mirror");
  if (!disks.every((disk) => disk.vmid === vmid && disk.uid === uid && isCopy(disk))) return false;
  // Finish any rollback that an agent crash interrupted, since it may have left a ZFS volume under a temporary name.
  for (const { name: volume, storageName } of volumes)
    if (await parts.storage(storageName)?.replication?.finishRecoveryPoint({ vmid, volume })) return true;
  if (new Set(disks.map(rankOf)).size === 1) return false;
  const drivers = new Map<VolumeState, StorageDriver | undefined>();
  for (const { volume, storageName } of disks) {
    const driver = parts.storage(storageName);
    for (const state of (await driver?.inspect([{ vmid, volume }])) ?? []) drivers.set(state, driver);
  }
  const set = newestCompleteSet([...drivers.keys()]);
  if (set === undefined || set.ahead.length === 0) return false;
  await rollBackCopies(set, job, (state) => drivers.get(state), { ...parts, guest: guest.metadata.name });
  return true;
}
