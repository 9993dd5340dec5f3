import { type GuestFork, isInFuture, precedesSealed, rankAfterFork } from "../../../crds/index.ts";
import { systemClock } from "../../../lib/clock.ts";
import { QuorateError } from "../../../lib/errors.ts";
import {
  inspectVolumes,
  isInterim,
  isRetainedId,
  isUserId,
  jobOfSnapshot,
  jobVmid,
  newestCompleteSet,
  type OtherNodes,
  ownerId,
  type Snapshot,
  type Stamp,
  type StorageDriver,
  type VolumeRef,
  type VolumeState,
} from "../../storage/drivers/index.ts";
import { isAddedAfterBase } from "./added-volumes.ts";
import { alwaysSent, planVolume } from "./planner.ts";
import type { ReplicationParts, ReplicationRequest } from "./request.ts";
import { RunLog } from "./run-log.ts";
import { SnapshotMutex } from "./snapshot-mutex.ts";
import { completeCopy, VolumeRun } from "./volume-run.ts";

type Forwarding = Pick<ReplicationRequest, "job" | "source" | "target" | "volumes"> & {
  readonly fork?: GuestFork | undefined;
};

/**
 * Replicates a copy to another node of this site, without taking a snapshot: a mirror's standby copy, or a job's copy
 * during a failover. The target node keeps any diverged data as a recovery point. A target with newer data is skipped.
 * @returns the bytes sent
 * @throws QuorateError the conflicts of `planVolume`, and the errors of the target
 */
export function forward(
  request: Forwarding,
  given: Pick<ReplicationParts, "host" | "storage" | "target" | "clock">,
  signal: AbortSignal,
): Promise<number> {
  const { job: asked, volumes, source, target, fork } = request;
  const { clock = systemClock } = given;
  const isStandby = asked === ownerId(jobVmid(asked), "mirror");
  const parts = { ...given, quiesce: async () => async () => {}, record: async () => {} };
  const others: OtherNodes = { counts: (node) => node !== source && node !== target };
  const snapshotMutex = SnapshotMutex.of(parts.host, jobVmid(asked));
  const retention = { source: 1, target: 1 };
  const context = { parts, log: new RunLog(clock), clock, others, retention, signal, snapshotMutex };
  const driverOf = ({ storage }: VolumeRef): StorageDriver => {
    const driver = parts.storage(storage);
    if (driver !== undefined) return driver;
    throw new QuorateError("StorageMissing", `storage "${storage}" is not on this node`);
  };
  return parts.target.session(async () => {
    let here = await inspectVolumes(volumes, driverOf);
    const name = newestCompleteSet(here)?.name;
    if (name === undefined || here.some(({ replicaOf }) => replicaOf === undefined)) return 0;
    if (isStandby && here.some(({ id, replicaOf }) => replicaOf !== asked || jobOfSnapshot(id, name) !== asked))
      return 0;
    const there = await parts.target.describe(volumes);
    const job = isStandby ? asked : (jobOfCopy(there) ?? asked);
    if (isStandby ? there.some((copy, i) => isStandbyAhead(copy, here[i])) : isAhead(there, here, fork)) return 0;
    if (!isStandby) here = await inheritDate(volumes, driverOf, here, newestStamp(there), clock.wallMs());
    const tidy: (() => Promise<unknown>)[] = [];
    let bytes = 0;
    for (const [i, ref] of volumes.entries()) {
      const [disk, copy, storage] = [here[i], there[i], driverOf(ref).replication];
      const newest = disk?.versions.find((snapshot) => snapshot.name === name);
      if (disk === undefined || copy === undefined || storage === undefined || newest === undefined) continue;
      const had = copy.versions.find(({ id }) => id === newest.id);
      if (had === undefined) {
        const carried = isStandby ? sentToStandby(job, disk) : sentWith(newest, disk, others);
        const earlier = carried.filter(({ order }) => order < newest.order);
        const ended = { ...disk, tookOverAt: Number.POSITIVE_INFINITY };
        const plan = planVolume(ended, copy, others, "Skip", earlier);
        // Whether the copy may be replaced if it has no base, as after the primary site resent the whole volume.
        const isObsolete = isStandby && (copy.replicaOf === job || isAddedAfterBase(copy, here, there));
        if (plan.kind === "conflict" && plan.reason === "NoCommonBase" && isObsolete) {
          const kept = await parts.target.setAside(job, ref);
          const message = `${target} keeps its obsolete copy as ${kept}; the next run sends everything`;
          throw new QuorateError("Aborted", message);
        }
        if (plan.kind === "conflict") throw new QuorateError(plan.reason, `to ${target}: ${plan.message}`);
        const volume = { ref, storage, source: disk, target: copy, plan: upTo(newest, plan) };
        const run = new VolumeRun({ ...context, request: { ...request, job } }, volume);
        await run.made(disk, name, newestCompleteSet(there)?.name);
        bytes += (await run.send()).bytes;
      } else if (newest.stamp === undefined) await completeCopy(parts.target, job, ref, copy.versions);
      else if (had.stamp?.interim || had.stamp?.dataTime !== newest.stamp.dataTime)
        await parts.target.confirm(job, ref, had, newest.stamp);
      const old = copy.versions.filter(
        (one) =>
          one.job === job && one.order < (had?.order ?? Infinity) && !disk.versions.some(({ id }) => id === one.id),
      );
      tidy.push(async () => {
        await storage.mark(ref, [{ node: target, id: newest.id }]);
        if (isStandby && old.length > 0) await parts.target.discard(job, ref, old);
      });
    }
    // Old snapshots may be removed only once the target has the new snapshot of every volume.
    for (const step of tidy) await step();
    return bytes;
  }, signal);
}

/** A copy keeps its job. If the failover is abandoned, that job must still be able to update the copy, and remove it. */
function jobOfCopy(volumes: readonly VolumeState[]): string | undefined {
  return volumes.find(({ replicaOf }) => replicaOf !== undefined && !isRetainedId(replicaOf))?.replicaOf;
}

/** Includes users' GuestSnapshots, because a copy cannot receive a snapshot that is older than its newest one. */
function sentToStandby(mirror: string, { versions }: VolumeState): Snapshot[] {
  return versions.filter(({ job, holds }) => job === mirror || (isUserId(job) && holds > 0));
}

/** The usual snapshots, plus that of the last run if `newest` would look like the beginning of a first transfer. */
function sentWith(newest: Snapshot, disk: VolumeState, others: OtherNodes): Snapshot[] {
  const [{ versions }, carried] = [disk, alwaysSent(disk, others)];
  if (!isInterim([newest])) return carried;
  const last = versions.findLast((each) => each.order < newest.order && each.job !== undefined && !isInterim([each]));
  return versions.filter((each) => each === last || carried.includes(each));
}

/**
 * Stamps sealed data with the time of the target's snapshot, if they include it and that time is later. The snapshot
 * may be the only proof of their date, and the transfer replaces it.
 * @returns the state of the volumes afterwards
 */
async function inheritDate(
  volumes: readonly VolumeRef[],
  driverOf: (ref: VolumeRef) => StorageDriver,
  here: VolumeState[],
  theirs: Stamp | undefined,
  wallMs: number,
): Promise<VolumeState[]> {
  if (!theirs || !precedesSealed(theirs, newestStamp(here)) || isInFuture(theirs.dataTime, wallMs)) return here;
  const [{ dataTime }, name] = [theirs, newestCompleteSet(here)?.name];
  for (const [i, ref] of volumes.entries()) {
    const newest = here[i]?.versions.find((snapshot) => snapshot.name === name);
    if (newest?.stamp && Date.parse(dataTime) > Date.parse(newest.stamp.dataTime))
      await driverOf(ref).replication?.stamp(ref, { ...newest.stamp, dataTime }, newest);
  }
  return inspectVolumes(volumes, driverOf);
}

function newestStamp(volumes: readonly VolumeState[]): Stamp | undefined {
  const name = newestCompleteSet(volumes)?.name;
  return volumes[0]?.versions.find((snapshot) => snapshot.name === name)?.stamp;
}

/** Whether the guest would start from later data on the other node. A disk that it ran on has its whole run. */
function isAhead(there: readonly VolumeState[], here: readonly VolumeState[], fork?: GuestFork): boolean {
  const stampOf = (volumes: readonly VolumeState[]) => {
    const own = volumes.find(({ replicaOf, stamp }) => replicaOf === undefined && stamp)?.stamp;
    if (own !== undefined) return own.sequence === 0 ? { run: own.run, final: true, dataTime: own.dataTime } : own;
    return newestStamp(volumes);
  };
  const [theirs, ours] = [stampOf(there), stampOf(here)];
  if (precedesSealed(ours, theirs)) return true;
  // If the stamps do not order the two, the CRM's choice of this sender stands.
  if (ours === undefined || precedesSealed(theirs, ours, true)) return false;
  return rankAfterFork(fork, theirs ?? {}) > rankAfterFork(fork, ours);
}

/**
 * Whether the other node's standby copy is newer than this node's. Clocks can jump and counters can restart, so both
 * the stamp's counters (epoch, run number, sequence) and its time must be higher.
 */
function isStandbyAhead(copy: VolumeState, disk: VolumeState | undefined): boolean {
  const [theirs, ours] = [copy, disk].map((state) => state?.versions.findLast(({ stamp }) => stamp?.epoch)?.stamp);
  if (theirs === undefined || ours === undefined) return false;
  const order = (theirs.epoch ?? 0) - (ours.epoch ?? 0) || theirs.run - ours.run || theirs.sequence - ours.sequence;
  return order > 0 && Date.parse(theirs.dataTime) > Date.parse(ours.dataTime);
}

/** Keeps a transfer from going past the snapshot `newest`, by dropping its intermediate snapshots if necessary. */
function upTo(newest: Snapshot, plan: VolumeRun["plan"]): VolumeRun["plan"] {
  const { resumes: _, via, ...rest } = plan;
  return via.every(({ order }) => order < newest.order) ? plan : { ...rest, via: [] };
}
