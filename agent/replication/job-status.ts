import type { ReplicationJob, ReplicationJobStatus } from "../../crds/index.ts";
import { rfc3339 } from "../../kube/index.ts";
import type { ReplicationSuccess } from "./request.ts";

/** The part of a job's status that the source's agent owns. Written whole at each change. */
export type Owned = Pick<
  ReplicationJobStatus,
  | "state"
  | "observedRunNow"
  | "lastAttemptTime"
  | "lastSyncTime"
  | "ageOfDataSeconds"
  | "durationSeconds"
  | "failCount"
  | "lastRun"
  | "snapshot"
  | "copies"
  | "baseGuid"
  | "progress"
  | "log"
  | "conditions"
>;

/** Everybody who watches jobs gets this log. The agent's own log has the whole one. */
const LOG_CHARACTERS = 2_000;
/** As in the CRD. */
const MOST_MISSING = 64;
const LOG_LINE = 300;
const MESSAGE = 1000;
/** The condition types that runs write. */
const RUN_CONDITIONS = ["Failed", "Fresh"];

/** The target of a run. A job changes its direction when its guest runs on the node in `spec.target`. */
export function targetOf(job: ReplicationJob): string {
  return job.status?.targetNodeName ?? job.spec.targetNodeName;
}

/** The copy on the job's present target, as of its last recorded run. */
export function copyOnTarget(job: ReplicationJob): NonNullable<Owned["copies"]>[number] | undefined {
  return job.status?.copies?.find(({ nodeName }) => nodeName === targetOf(job));
}

/** The nodes that have, or may get, a copy from one of these jobs. */
export function nodesOf(jobs: readonly ReplicationJob[]): string[] {
  return [
    ...new Set(
      jobs.flatMap((job) => [
        job.spec.targetNodeName,
        targetOf(job),
        ...(job.status?.copies ?? []).map(({ nodeName: node }) => node),
      ]),
    ),
  ];
}

/**
 * The status of earlier runs stays until the next run ends. Fields about the target's copy (`lastSyncTime` and others)
 * are kept only if they are about the present target. The job may have copied to another node before.
 */
export function ownedBefore(job: ReplicationJob): Owned {
  const { status } = job;
  if (status === undefined) return {};
  const { state, observedRunNow, lastAttemptTime, durationSeconds, failCount, lastRun, copies, log } = status;
  const kept = { state, observedRunNow, lastAttemptTime, durationSeconds, failCount, lastRun, copies, log };
  const ours = status.conditions?.filter(({ type }) => RUN_CONDITIONS.includes(type)) ?? [];
  return {
    ...defined(kept),
    ...aboutTarget(job),
    ...(ours.length === 0 ? {} : { conditions: ours }),
  };
}

/** Whether the status describes another node's copy as the target's. */
export function tellsOfAnother(job: ReplicationJob): boolean {
  const { status } = job;
  if (status?.lastSyncTime === undefined) return false;
  const { lastSyncTime, snapshot } = aboutTarget(job);
  return status.lastSyncTime !== lastSyncTime || status.snapshot?.name !== snapshot?.name;
}

/**
 * The merge patch that corrects this. An apply would not do: fields of another node's agent stay when this agent leaves
 * them out.
 */
export function correction(job: ReplicationJob): Record<string, unknown> {
  const { lastSyncTime = null, snapshot } = aboutTarget(job);
  return {
    lastSyncTime,
    snapshot: snapshot === undefined ? null : { guid: null, consistency: null, ...snapshot },
    ageOfDataSeconds: null,
    baseGuid: null,
    progress: null,
  };
}

function aboutTarget(job: ReplicationJob): Owned {
  const { status } = job;
  const copy = copyOnTarget(job);
  if (copy === undefined) return {};
  if (copy.snapshotName !== status?.snapshot?.name)
    return { lastSyncTime: copy.creationTime, snapshot: { name: copy.snapshotName, creationTime: copy.creationTime } };
  const { lastSyncTime, ageOfDataSeconds, snapshot, baseGuid } = status;
  return defined({ lastSyncTime, ageOfDataSeconds, snapshot, baseGuid });
}

/** A run began at this time. */
export function running(job: ReplicationJob, startedMs: number): Owned {
  const { copies, sourceNodeName } = job.status ?? {};
  return {
    ...ownedBefore(job),
    // The guest runs on the source's own disk. So the copy that was once sent there no longer exists as a copy.
    ...(copies !== undefined && { copies: copies.filter(({ nodeName }) => nodeName !== sourceNodeName) }),
    state: "Running",
    lastAttemptTime: rfc3339(startedMs),
    ...(job.spec.runNow === undefined ? {} : { observedRunNow: job.spec.runNow }),
  };
}

/**
 * A run with these volumes began. A machine gets a removed volume back when the status lists it, so that must end
 * before the copy advances without it.
 * @returns the same object if the target's copy lists no others
 */
export function withVolumes(job: ReplicationJob, run: Owned, volumes: readonly { readonly volume: string }[]): Owned {
  const copy = copyOnTarget(job);
  const volumeNames = copy?.volumeNames?.filter((name) => volumes.some(({ volume }) => volume === name));
  if (volumeNames === undefined || volumeNames.length === copy?.volumeNames?.length) return run;
  return { ...run, copies: (run.copies ?? []).map((each) => (each === copy ? { ...each, volumeNames } : each)) };
}

/** The run has succeeded. The target's data are from `createdAt`. */
export function succeeded(
  job: ReplicationJob,
  run: Owned,
  times: { readonly startedMs: number; readonly finishedMs: number },
  success: ReplicationSuccess,
): Owned {
  const target = targetOf(job);
  const [first] = success.volumes;
  const dataMs = success.createdAt * 1000;
  const finished = rfc3339(times.finishedMs);
  const others = (run.copies ?? []).filter(({ nodeName }) => nodeName !== target);
  return {
    ...withoutProgress(run),
    state: "Idle",
    lastSyncTime: rfc3339(dataMs),
    ageOfDataSeconds: Math.max(0, Math.round((times.finishedMs - dataMs) / 1000)),
    durationSeconds: Math.round(success.durationSeconds),
    failCount: 0,
    snapshot: defined({
      name: success.snapshot,
      guid: first?.id ?? "",
      creationTime: rfc3339(dataMs),
      consistency: success.consistency,
      // A run that had nothing to send leaves the snapshot as it is.
      ...(run.snapshot?.name === success.snapshot && run.snapshot),
    }),
    copies: [
      ...others,
      {
        nodeName: target,
        snapshotName: success.snapshot,
        creationTime: rfc3339(dataMs),
        volumeNames: success.volumes.map(({ volume }) => volume),
        ...(success.missing && { missingSnapshotNames: success.missing.slice(-MOST_MISSING) }),
      },
    ],
    ...(first === undefined ? {} : { baseGuid: first.id }),
    lastRun: {
      startTime: rfc3339(times.startedMs),
      completionTime: finished,
      outcome: "Succeeded",
      bytes: success.bytes,
      full: success.volumes.some(({ kind }) => kind === "full"),
    },
    conditions: conditions(job, true, "Synced", `copied to ${target}`, finished),
  };
}

/** The run has failed. */
export function failed(
  job: ReplicationJob,
  run: Owned,
  times: { readonly startedMs: number; readonly finishedMs: number },
  failure: { readonly reason: string; readonly message: string },
): Owned {
  const finished = rfc3339(times.finishedMs);
  const message = failure.message.slice(0, MESSAGE);
  return {
    ...withoutProgress(run),
    state: "Failed",
    failCount: (job.status?.failCount ?? 0) + 1,
    lastRun: {
      startTime: rfc3339(times.startedMs),
      completionTime: finished,
      outcome: "Failed",
      reason: failure.reason,
      message,
    },
    conditions: conditions(job, false, failure.reason, message, finished),
  };
}

/** With the last lines of the run's log, as many as have room. They replace those of the run before. */
export function withLog(owned: Owned, lines: readonly string[]): Owned {
  const short = lines.map((line) => line.slice(0, LOG_LINE));
  let remaining = LOG_CHARACTERS;
  const first = short.findLastIndex((line) => {
    remaining -= line.length;
    return remaining < 0;
  });
  return { ...owned, log: short.slice(first + 1) };
}

/** A condition of this job, with the time of its last change. */
export function condition(
  job: ReplicationJob,
  type: string,
  holds: boolean,
  reason: string,
  message: string,
  wall: string,
): NonNullable<Owned["conditions"]>[number] {
  const status = holds ? ("True" as const) : ("False" as const);
  const before = job.status?.conditions?.find((each) => each.type === type);
  return {
    type,
    status,
    observedGeneration: job.metadata.generation ?? 0,
    lastTransitionTime: before?.status === status ? before.lastTransitionTime : wall,
    reason,
    message: message.slice(0, MESSAGE),
  };
}

function conditions(
  job: ReplicationJob,
  good: boolean,
  reason: string,
  message: string,
  wall: string,
): NonNullable<Owned["conditions"]> {
  return [condition(job, "Failed", !good, reason, message, wall), condition(job, "Fresh", good, reason, message, wall)];
}

function withoutProgress({ progress: _progress, ...rest }: Owned): Owned {
  return rest;
}

function defined<T extends object>(values: T): { [K in keyof T]?: Exclude<T[K], undefined> } {
  return Object.fromEntries(Object.entries(values).filter(([, value]) => value !== undefined)) as {
    [K in keyof T]?: Exclude<T[K], undefined>;
  };
}
