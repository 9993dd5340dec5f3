/** Stamps a guest's disks with its run number, which shows which node has the newest data. */
import { currentRun, type DiskReport, type Guest, isNewestOn, rankOf } from "../../../crds/index.ts";
import { QuorateError } from "../../../lib/errors.ts";
import type { NodeContext } from "../../context.ts";
import { mapSettled } from "../../runtime/index.ts";
import {
  ancestryAfter,
  type GuestVolume,
  idleStamp,
  inheritedSessions,
  type JobId,
  nextStamp,
  requireDriver,
  restamp,
  type Stamp,
  type Storages,
  snapshotName,
  stampOfRun,
  type VolumeState,
} from "../../storage/drivers/index.ts";

interface Parts extends Pick<NodeContext, "node" | "clock"> {
  readonly storages: Pick<Storages, "of" | "localVolumes">;
}

/**
 * Stamps some of the guest's disks with the run number and its branch. Call it once Guest.status has that number, before
 * their data change.
 * @param inheritsSessions the run continues from the disks' data, which may include synchronous sessions
 */
export async function stampRun(
  guest: Guest,
  volumes: readonly GuestVolume[],
  run: number | undefined,
  { clock, random = Math.random, storages }: Parts & Pick<NodeContext, "random">,
  inheritsSessions = false,
): Promise<void> {
  if (run === undefined || volumes.length === 0) return;
  const stamp = stampOfRun(run, clock.wallMs(), ancestryAfter(await furthestStamp(guest, storages), run, random));
  if (inheritsSessions) return restamp(storages, volumes, (before) => ({ ...stamp, ...inheritedSessions(before) }));
  await mapSettled(volumes, async (volume) => {
    await requireDriver(storages, volume).replication?.stamp(volume, stamp);
  });
}

/** All disks of a guest share one ancestry. A volume that was added again still has the stamp of its last use. */
async function furthestStamp(guest: Guest, storages: Parts["storages"]): Promise<Stamp | undefined> {
  const stamps: Stamp[] = [];
  for (const volume of storages.localVolumes(guest)) {
    const [state] = (await storages.of(volume.storage)?.inspect([volume])) ?? [];
    const stamp = state?.stamp ?? state?.versions.findLast(({ stamp }) => stamp)?.stamp;
    if (stamp !== undefined) stamps.push(stamp);
  }
  const rank = (stamp: Stamp) => rankOf(stamp.sequence === 0 ? { ...stamp, final: true } : stamp);
  return stamps.sort((a, b) => rank(b) - rank(a))[0];
}

/**
 * Stamps the disks of a promoted guest that has not run at this site as `final`. They still have the stamp of the
 * promoted snapshot, so no copy of them would count as the newest data, and a migration's target would refuse the start.
 */
export async function finalizePromoted(guest: Guest, disks: readonly DiskReport[], { storages }: Parts): Promise<void> {
  if (!disks.some(({ mirrorEpoch, final }) => mirrorEpoch !== undefined && final !== true)) return;
  for (const volume of storages.localVolumes(guest)) {
    const driver = storages.of(volume.storage);
    const { stamp, replicaOf } = (await driver?.inspect([volume]))?.[0] ?? {};
    if (replicaOf === undefined && stamp !== undefined && stamp.sequence > 0 && stamp.run === currentRun(guest))
      await driver?.replication?.stamp(volume, { ...stamp, final: true });
  }
}

/** The guest's active disks that lack the stamp of its current run, as when it was started without the agent. */
export function unstamped(guest: Guest, disks: readonly DiskReport[], { node, storages }: Parts): GuestVolume[] {
  const run = currentRun(guest);
  const behind = disks.filter((disk) => disk.role === "Own" && run !== undefined && (disk.run ?? 0) < run);
  if (behind.length === 0) return [];
  return storages
    .localVolumes(guest)
    .filter(({ volume }) => isNewestOn(node, guest, volume))
    .filter(({ volume, storage }) => behind.some((disk) => disk.volume === volume && disk.storageName === storage))
    .filter(({ storage }) => storages.of(storage)?.replication !== undefined);
}

/**
 * Converts stale disks, left from when the guest last ran on this node, into a copy of their last state. The guest can
 * then start from them as from any copy, and newer data on other nodes become recovery points. Safe to interrupt and
 * repeat.
 * @param how.copyOf the replication job that owns the copy. Defaults to the id used for moves without a job.
 * @param how.pending volumes that the guest has not attached, and that have no bearing on the age of its data
 */
export async function turnIntoCopy(
  disks: readonly (readonly [GuestVolume, VolumeState])[],
  { clock, host, storages }: Parts & Pick<NodeContext, "host">,
  { copyOf, pending }: { readonly copyOf?: JobId; readonly pending?: ReadonlySet<string> },
): Promise<void> {
  const states = disks.map(([, state]) => state);
  const job = `${disks[0]?.[0].vmid}-0`;
  const taken = new Set(states.flatMap(({ versions }) => versions.map(({ name }) => name)));
  const name = snapshotName(job, clock.wallMs(), taken);
  const used = states.filter(({ id }) => !pending?.has(id.volume));
  const after = await idleStamp(host, disks[0]?.[0].vmid ?? 0);
  const stampOf = (some: readonly VolumeState[]) =>
    nextStamp(some, { atRest: true, mayBeStale: true, wallMs: clock.wallMs(), after });
  // If the disks disagree, claim the least. A start would roll an unstamped snapshot back as an interrupted transfer.
  const [least] = used.flatMap((one) => stampOf([one]) ?? []).sort((a, b) => rankOf(a) - rankOf(b));
  const stamp = stampOf(used) ?? (copyOf === undefined ? least : undefined);
  const driverOf = ({ storage }: GuestVolume) => {
    const driver = storages.of(storage);
    if (driver?.replication !== undefined) return { driver, replication: driver.replication };
    throw new QuorateError(
      "StorageNotReplicable",
      `storage "${storage}" has no snapshots, so its old disks are not used`,
    );
  };
  for (const [volume] of disks) await driverOf(volume).replication.snapshot([volume], name, job, stamp);
  for (const [volume] of disks) {
    const { driver, replication } = driverOf(volume);
    const newest = (await driver.inspect([volume]))[0]?.versions.at(-1);
    if (newest?.name === name) await replication.becomeCopy(volume, copyOf ?? job, newest);
  }
}
