import { systemClock } from "../../lib/clock.ts";
import { QuorateError } from "../../lib/errors.ts";
import {
  inspectVolumes,
  isUserId,
  jobVmid,
  makerOf,
  type Others,
  type StorageDriver,
  type Version,
  type VolumeRef,
  type VolumeState,
} from "../storage/index.ts";
import { isAddedAfterBase } from "./added-volumes.ts";
import { newestCompleteSet, planVolume } from "./planner.ts";
import type { ReplicationParts, ReplicationRequest } from "./request.ts";
import { RunLog } from "./run-log.ts";
import { SourceTurns } from "./source-turns.ts";
import { VolumeRun } from "./volume-run.ts";

type Forwarding = Pick<ReplicationRequest, "job" | "source" | "target" | "volumes">;

/**
 * Brings another node's copy to the state of the copy here: it gets the job's versions that are here, and keeps no
 * others of that job. No snapshot is made. What it has beyond their common version becomes a branch. A copy with newer
 * data is left alone.
 * @returns the bytes sent
 * @throws QuorateError the conflicts of `planVolume`, and the errors of the target
 */
export function forward(
  request: Forwarding,
  given: Pick<ReplicationParts, "host" | "storage" | "target" | "clock">,
  signal: AbortSignal,
): Promise<number> {
  const { job, volumes, source, target } = request;
  const { clock = systemClock } = given;
  const parts = { ...given, quiesce: async () => async () => {}, record: async () => {} };
  const others: Others = { counts: (node) => node !== source && node !== target };
  const turns = SourceTurns.of(parts.host, jobVmid(job));
  const retention = { source: 1, target: 1 };
  const context = { request, parts, log: new RunLog(clock), clock, others, retention, signal, turns };
  const driverOf = ({ storage }: VolumeRef): StorageDriver => {
    const driver = parts.storage(storage);
    if (driver !== undefined) return driver;
    throw new QuorateError("StorageMissing", `storage "${storage}" is not on this node`);
  };
  return parts.target.session(async () => {
    const here = await inspectVolumes(volumes, driverOf);
    const name = newestCompleteSet(here)?.name;
    if (
      name === undefined ||
      here[0] === undefined ||
      makerOf(here[0].id, name) !== job ||
      here.some(({ replicaOf }) => replicaOf !== job)
    )
      return 0;
    const there = await parts.target.describe(volumes);
    if (there.some((copy, i) => isAhead(copy, here[i]))) return 0;
    const tidy: (() => Promise<unknown>)[] = [];
    let bytes = 0;
    for (const [i, ref] of volumes.entries()) {
      const [disk, copy, storage] = [here[i], there[i], driverOf(ref).replication];
      const newest = disk?.versions.find((version) => version.name === name);
      if (disk === undefined || copy === undefined || storage === undefined || newest === undefined) continue;
      const had = copy.versions.find(({ id }) => id === newest.id);
      if (had === undefined) {
        // Users' snapshots from the time as the primary could not be sent later.
        const isCarried = (version: Version) => version.job === job || (isUserId(version.job) && version.holds > 0);
        const earlier = disk.versions.filter((version) => isCarried(version) && version.order < newest.order);
        const ended = { ...disk, tookOverAt: Number.POSITIVE_INFINITY };
        const plan = planVolume(ended, copy, others, "Skip", earlier);
        // The mirror began again on this node while the target was away.
        const isObsolete = copy.replicaOf === job || isAddedAfterBase(copy, here, there);
        if (plan.kind === "conflict" && plan.reason === "NoCommonBase" && isObsolete) {
          const kept = await parts.target.setAside(job, ref);
          const message = `${target} keeps its obsolete copy as ${kept}; the next run sends everything`;
          throw new QuorateError("Aborted", message);
        }
        if (plan.kind === "conflict") throw new QuorateError(plan.reason, `to ${target}: ${plan.message}`);
        const run = new VolumeRun(context, { ref, storage, source: disk, target: copy, plan: upTo(newest, plan) });
        await run.made(disk, name, newestCompleteSet(there)?.name);
        bytes += (await run.send()).bytes;
      } else if (newest.stamp !== undefined && had.stamp?.dataTime !== newest.stamp.dataTime)
        await parts.target.confirm(job, ref, had, newest.stamp);
      const old = copy.versions.filter(
        (one) =>
          one.job === job && one.order < (had?.order ?? Infinity) && !disk.versions.some(({ id }) => id === one.id),
      );
      tidy.push(async () => {
        await storage.mark(ref, [{ node: target, id: newest.id }]);
        if (old.length > 0) await parts.target.discard(job, ref, old);
      });
    }
    // Only now the target has a newer complete set.
    for (const step of tidy) await step();
    return bytes;
  }, signal);
}

/**
 * The target has received while this node was away. A clock may step and a mirror may begin again, so both orders must
 * agree.
 */
function isAhead(copy: VolumeState, disk: VolumeState | undefined): boolean {
  const [theirs, ours] = [copy, disk].map((state) => state?.versions.findLast(({ stamp }) => stamp?.epoch)?.stamp);
  if (theirs === undefined || ours === undefined) return false;
  const order = (theirs.epoch ?? 0) - (ours.epoch ?? 0) || theirs.run - ours.run || theirs.sequence - ours.sequence;
  return order > 0 && Date.parse(theirs.dataTime) > Date.parse(ours.dataTime);
}

/** The version whose stream was cut may be the one that is to be sent, or a later one. */
function upTo(newest: Version, plan: VolumeRun["plan"]): VolumeRun["plan"] {
  const { resumes: _, via, ...rest } = plan;
  return via.every(({ order }) => order < newest.order) ? plan : { ...rest, via: [] };
}
