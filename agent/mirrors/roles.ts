/** Converts a stopped guest's local volumes between disks and mirror copies. Safe to interrupt and repeat. */
import { QuorateError } from "../../lib/errors.ts";
import { turnIntoCopy } from "../operations/owner/index.ts";
import { journalFile, readJournal } from "../protection/snapshots/index.ts";
import { epochOn } from "../replication/jobs/index.ts";
import {
  type CompleteRun,
  type GuestVolume,
  idleStamp,
  inspectVolumes,
  newestRun,
  ownerId,
  snapshotName,
  type VolumeState,
} from "../storage/drivers/index.ts";
import type { MirrorParts } from "./parts.ts";
import { driverOf } from "./volumes.ts";

export interface HeldData {
  readonly volume: GuestVolume;
  readonly state: VolumeState;
}

/** The given volumes that exist on this node, with their state. */
export async function heldOf(volumes: readonly GuestVolume[], parts: MirrorParts): Promise<HeldData[]> {
  const states = await inspectVolumes(volumes, (volume) => driverOf(parts, volume));
  return volumes.flatMap((volume, i) => (states[i]?.exists ? { volume, state: states[i] } : []));
}

/** The newest complete run among the `listed` volumes, of which this node has the `held` ones. */
export function runOf(held: readonly HeldData[], listed: readonly GuestVolume[]): CompleteRun | undefined {
  const stateOf = (id: GuestVolume) => held.find(({ volume }) => volume.volume === id.volume)?.state;
  return newestRun(listed.map((id) => stateOf(id) ?? { id, exists: false, versions: [] }));
}

export function isOwn({ state }: HeldData): boolean {
  return state.replicaOf === undefined;
}

/**
 * Turns the guest's disks into standby copies when this site stops being the primary. Writes since the last snapshot
 * are saved in a new one, which becomes a recovery point at the peer's next mirror run.
 */
export async function release(held: readonly HeldData[], parts: MirrorParts): Promise<void> {
  const vmid = held[0]?.volume.vmid;
  if (vmid === undefined) return;
  if ((await readJournal(parts.host, vmid)) !== undefined) return abandonRestore(vmid, held, parts);
  const own = held.filter(isOwn);
  const ends = [];
  for (const { volume, state } of own) {
    const [{ replication }, newest] = [driverOf(parts, volume), state.versions.at(-1)];
    const [now] = (await replication.observe?.([volume])) ?? [];
    if (newest === undefined || !now?.isUnchanged || now.state.versions.at(-1)?.id !== newest.id) break;
    ends.push({ volume, replication, newest });
  }
  if (ends.length < own.length || new Set(ends.map(({ newest }) => newest.name)).size > 1)
    return turnIntoCopy(
      own.map(({ volume, state }) => [volume, state] as const),
      parts,
      { copyOf: ownerId(vmid, "mirror") },
    );
  // Idle runs advance only the time of the peer's copy, which would look newer than these identical data.
  const idle = await idleStamp(parts.host, vmid);
  for (const { volume, replication, newest } of ends) {
    const { stamp } = newest;
    if (stamp && idle?.run === stamp.run && idle.dataTime > stamp.dataTime)
      await replication.stamp(volume, { ...stamp, dataTime: idle.dataTime }, newest);
    await replication.becomeCopy(volume, ownerId(volume.vmid, "mirror"), newest);
  }
}

/**
 * Turns disks that are only partly restored from a snapshot or backup into standby copies. Each is rolled back to the
 * last snapshot that all volumes share, and its inconsistent data are kept as a recovery point.
 */
async function abandonRestore(vmid: number, held: readonly HeldData[], parts: MirrorParts): Promise<void> {
  // Never roll back to a snapshot with the job id `<vmid>-0`. A disk restore takes those before it overwrites each
  // volume, so they show the volumes at different times.
  const states = held.map(({ state }) => ({
    ...state,
    versions: state.versions.filter(({ job }) => job !== `${vmid}-0`),
  }));
  const set = newestRun(states);
  for (const { volume, state } of held.filter(isOwn)) {
    const { replication } = driverOf(parts, volume);
    const snapshot = state.versions.find(({ name }) => name === set?.name);
    // Avoid a name clash with a recovery point that was just created: the names contain the time in whole seconds.
    await parts.clock.sleep(1_000);
    if (snapshot === undefined) await replication.setAside(volume, parts.clock.wallMs());
    else
      await replication.rollBackWithRecoveryPoint(
        volume,
        ownerId(vmid, "mirror"),
        snapshot,
        parts.clock.wallMs(),
        true,
      );
    parts.replication.onRecoveryPoint();
  }
  await parts.host.removeFile(journalFile(vmid));
}

/** Stores the mirror's epoch on each copy, in a snapshot's stamp, unless the copy has this epoch or a later one. */
export async function recordEpoch(copies: readonly HeldData[], epoch: number, parts: MirrorParts): Promise<void> {
  for (const { volume, state } of copies) {
    const stamped = state.versions.filter(({ stamp }) => stamp !== undefined);
    // Prefer the mirror's last snapshot: the peer's next transfer may delete newer ones, and the epoch with them.
    const snapshot = stamped.findLast(({ job }) => job === ownerId(volume.vmid, "mirror")) ?? stamped.at(-1);
    if (snapshot?.stamp !== undefined && epochOn([state]) < epoch)
      await driverOf(parts, volume).replication.stamp(volume, { ...snapshot.stamp, epoch }, snapshot);
  }
}

/**
 * Turns the standby copies into the guest's disks. The mirror's epoch is stored in a new snapshot, so that
 * ReplicationJobs carry it to the other nodes.
 */
export async function activate(volumes: readonly GuestVolume[], epoch: number, parts: MirrorParts): Promise<void> {
  const { clock, node } = parts;
  // Finish a rollback that an agent crash interrupted, which leaves the volume under another name.
  for (const volume of volumes) await driverOf(parts, volume).replication.finishRecoveryPoint(volume);
  let found = await heldOf(volumes, parts);
  if (isPartlyReleased(found, epoch)) {
    await release(found, parts);
    found = await heldOf(volumes, parts);
  }
  const set = runOf(found, volumes);
  const held = found.filter(({ state }) => set?.volumes.includes(state));
  if (set === undefined || held[0] === undefined)
    throw new QuorateError("DataMissing", `node "${node}" has no complete copy of the guest`);
  const job = ownerId(held[0].volume.vmid, "mirror");
  // An interrupted disk restore may have left its journal file here. If the disks have since become standby copies,
  // remove the file, or it would block the promoted guest's start or roll its disks back.
  if (!found.some(isOwn)) await parts.host.removeFile(journalFile(held[0].volume.vmid));
  // A volume that is added again must not get data from before this run. If the run is of the guest's own disks, it
  // continues here, and keeps those of removed volumes.
  for (const other of [...found, ...(await unlistedDisks(held[0], volumes, parts))]) {
    if (other.state.versions.some(({ name }) => name === set.name) || (isOwn(other) && held.some(isOwn))) continue;
    await driverOf(parts, other.volume).replication.setAside(other.volume, clock.wallMs());
    parts.replication.onRecoveryPoint();
  }
  for (const copy of held.filter((one) => !isOwn(one))) await activateAt(set.name, copy, epoch, parts);
  const now = await heldOf(
    held.map(({ volume }) => volume),
    parts,
  );
  if (now.every(({ state }) => epochOn([state]) >= epoch)) return;
  const taken = new Set(now.flatMap(({ state }) => state.versions.map(({ name }) => name)));
  const name = snapshotName(job, clock.wallMs(), taken);
  for (const { volume, state } of now) {
    const { replication } = driverOf(parts, volume);
    await replication.snapshot([volume], name, job, state.stamp && { ...state.stamp, epoch });
    await replication.hold(volume, job, [name]);
  }
}

/** Makes a copy writable, with the data of the snapshot `name`. */
async function activateAt(name: string, { volume, state }: HeldData, epoch: number, parts: MirrorParts): Promise<void> {
  const driver = driverOf(parts, volume);
  const snapshot = state.versions.find((each) => each.name === name);
  if (snapshot !== undefined && (snapshot !== state.versions.at(-1) || (state.writtenBytes ?? 0) > 0)) {
    const job = ownerId(volume.vmid, "mirror");
    const kept = await driver.replication.rollBackWithRecoveryPoint(volume, job, snapshot, parts.clock.wallMs());
    parts.log.warn({ volume: volume.volume, kept }, `rolled back to ${name}; newer data are kept as a recovery point`);
    parts.replication.onRecoveryPoint();
  }
  // Until the new snapshot exists, only this stamp shows that the disk is not the primary's of the previous epoch.
  await driver.replication.stamp(volume, snapshot?.stamp && { ...snapshot.stamp, epoch });
  await driver.activate(volume, state.guest);
}

/** The guest's disks and copies of volumes that the mirror no longer lists. */
function unlistedDisks(one: HeldData, listed: readonly GuestVolume[], parts: MirrorParts): Promise<HeldData[]> {
  const volumes = parts.inventory.disks
    .filter(({ vmid, uid, role }) => vmid === one.volume.vmid && uid === one.state.guest && role !== "Branch")
    .filter(({ volume }) => listed.every((each) => each.volume !== volume))
    .filter(({ storageName }) => parts.storages.of(storageName)?.replication !== undefined)
    .map(({ volume, storageName }) => ({ ...one.volume, volume, storage: storageName }));
  return heldOf(volumes, parts);
}

/** Whether disks that the standby did not list were left out when the others became copies. They may be ahead. */
function isPartlyReleased(held: readonly HeldData[], epoch: number): boolean {
  const own = held.filter(isOwn).map(({ state }) => state);
  // A copy from an earlier run is only a leftover, such as of a removed volume, and must not roll the disks back.
  const isCurrentCopy = (one: HeldData) => !isOwn(one) && own.every((disk) => runOn(disk) <= runOn(one.state));
  return own.length > 0 && held.some(isCurrentCopy) && epoch > Math.max(1, epochOn(own));
}

/** The latest guest run that wrote to this volume. */
export function runOn(state: VolumeState): number {
  return Math.max(...[state, ...state.versions].map(({ stamp }) => stamp?.run ?? 0));
}
