/** Turns the states of a guest's volumes on this node into the entries of its DiskInventory. Pure. */
import {
  type DiskReport,
  type Guest,
  isSealed,
  newVolumes,
  nodeOfDisk,
  pendingVolumes,
  volumesOf,
} from "../../../crds/index.ts";
import { rfc3339 } from "../../../lib/kube/index.ts";
import type { HandoverRecord } from "../../replication/jobs/index.ts";
import {
  isInterim,
  mirrorEpochOn,
  newestRun,
  type Snapshot,
  type Stamp,
  type VolumeState,
} from "../../storage/drivers/index.ts";

export interface HeldVolume {
  readonly storageName: string;
  readonly state: VolumeState;
}

/**
 * Builds the DiskInventory entries for `held`, which are all volumes of one vmid on this node.
 * @param guest the Guest with that vmid, if there is one
 * @param isStandby this site is the standby, so the Guest may list other volumes than the peer sends
 * @param storages the names of this node's storages
 */
export function diskReports(
  held: readonly HeldVolume[],
  guest: Guest | undefined,
  isStandby = false,
  storages: readonly string[] = [],
): DiskReport[] {
  const copies = held.map(({ state }) => state).filter(({ replicaOf }) => replicaOf !== undefined);
  const needed = isStandby || guest === undefined ? undefined : neededCopies(held, guest, storages);
  const run = newestRun(needed ?? copies);
  return held.map(({ storageName, state }) => {
    const { id, guest: uid, replicaOf } = state;
    const mirrorEpoch = epochOf(state);
    const place = {
      vmid: id.vmid,
      volume: id.volume,
      storageName,
      ...(uid !== undefined && { uid }),
      ...(mirrorEpoch > 0 && { mirrorEpoch }),
    };
    if (replicaOf === undefined) return { ...place, role: "Own", ...ofOwnDisk(state) };
    // A copy outside the run is unusable if the guest needs it. Otherwise, as for a removed volume, it stands alone.
    const inRun = state.versions.find(({ name }) => name === run?.name);
    const snapshot = needed?.includes(state) ? inRun : (inRun ?? lastSnapshotOf(state));
    return snapshot === undefined || isInterim(state.versions.filter(({ order }) => order <= snapshot.order))
      ? { ...place, role: "Incomplete" }
      : { ...place, role: "Copy", ...ofSnapshot(snapshot) };
  });
}

/** The copies without which the guest cannot start here, including absent ones. Those awaiting hot-plug are optional. */
function neededCopies(held: readonly HeldVolume[], guest: Guest, storages: readonly string[]): VolumeState[] {
  const [pending, fresh] = [pendingVolumes(guest), newVolumes(guest)];
  return volumesOf(guest).flatMap(({ name: volume, storageName, replicate }) => {
    if (!replicate || pending.has(volume)) return [];
    const { state } = held.find((each) => each.state.id.volume === volume && each.storageName === storageName) ?? {};
    if (state !== undefined) return state.replicaOf === undefined ? [] : state;
    const absent = { id: { vmid: guest.status?.vmid ?? 0, volume }, exists: false, versions: [] };
    return storages.includes(storageName) && !fresh.has(volume) ? absent : [];
  });
}

function lastSnapshotOf(state: VolumeState): Snapshot | undefined {
  const last = newestRun([state]);
  return state.versions.find(({ name }) => name === last?.name);
}

/**
 * Lets a failover find the newest data on a live migration's source node. The migration rolled the disks back, and kept
 * their last writes as recovery points. This adjusts the DiskInventory entries to include those writes.
 * @param recoveryPoints the names of the recovery points on this node
 */
export function withHandover(
  reports: readonly DiskReport[],
  held: readonly HeldVolume[],
  { volumes, dataTime }: HandoverRecord,
  recoveryPoints: readonly string[],
): readonly DiskReport[] {
  // Whether the volume's DiskInventory entry has the stamp of `snapshot`. Checking the volume's newest snapshot would
  // be wrong: it may be a leftover of an interrupted replication run or guest start.
  const isAt = (volume: string, snapshot: string) => {
    const { versions } = held.find(({ state }) => state.id.volume === volume)?.state ?? {};
    const { stamp } = versions?.find(({ id }) => id === snapshot) ?? {};
    const report = reports.find((each) => each.volume === volume);
    return stamp !== undefined && report?.run === stamp.run && report.sequence === stamp.sequence;
  };
  if (!volumes.every(({ ref, version, branch }) => isAt(ref.volume, version) && recoveryPoints.includes(branch)))
    return reports;
  return reports.map((report) => {
    const isKept = volumes.some(({ ref }) => ref.volume === report.volume);
    return isKept && dataTime !== undefined ? { ...report, final: true, dataTime } : report;
  });
}

/** Reports the volumes that the guest last used on this node, but that are missing from a readable storage. */
export function missingDisks(
  guest: Guest,
  node: string,
  has: (storage: string, volume: string) => boolean,
): DiskReport[] {
  const { vmid, volumes = [] } = guest.status ?? {};
  if (vmid === undefined) return [];
  return volumesOf(guest)
    .filter(({ name }) => volumes.some((known) => known.name === name) && nodeOfDisk(guest, name) === node)
    .filter(({ name, storageName }) => !has(storageName, name))
    .map(({ name: volume, storageName }) => ({ vmid, volume, storageName, role: "Missing" }));
}

type Lineage = Partial<Stamp> & Pick<DiskReport, "snapshotName">;

function ofSnapshot({ name, stamp, createdAt }: Snapshot): Lineage {
  return { snapshotName: name, dataTime: rfc3339(createdAt * 1000), ...(stamp && withoutEpoch(stamp)) };
}

function ofOwnDisk({ stamp, versions }: VolumeState): Lineage {
  const newest = versions.at(-1);
  if (stamp === undefined) return {};
  // A guest start resets `sequence` to 0. A higher one marks a former copy on which the guest has not run yet.
  if (stamp.sequence > 0) return { ...withoutEpoch(stamp), ...(newest && { snapshotName: newest.name }) };
  const { dataTime } = newest?.stamp?.run === stamp.run ? newest.stamp : stamp;
  // Promoted clones stay recognizable until the guest has started from them.
  const { sessionId = "", includedSessionIds = [], ancestry } = stamp;
  const sessions = isSealed(stamp) && { sessionId, includedSessionIds };
  return { run: stamp.run, final: true, dataTime, ...(ancestry && { ancestry }), ...sessions };
}

function withoutEpoch(stamp: Stamp): Lineage {
  const { epoch: _, volumes: _count, volumeNames: _names, sourceDataTime: _time, interim: _flag, ...lineage } = stamp;
  return lineage;
}

/** A promotion can fail between activating a disk and taking the snapshot of its epoch. The disk's stamp has it then. */
function epochOf(state: VolumeState): number {
  const epoch = mirrorEpochOn([state]);
  const { replicaOf, stamp, tookOverAt = 0, versions } = state;
  if (epoch === 0 || replicaOf !== undefined) return epoch;
  const hasSnapshot = mirrorEpochOn([{ ...state, versions: versions.filter(({ order }) => order > tookOverAt) }]) > 0;
  return hasSnapshot ? epoch : Math.max(epoch, stamp?.epoch ?? 0);
}
