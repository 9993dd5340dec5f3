/**
 * Replicates guests' volumes between nodes. `job-runner.ts` schedules replication runs, `planner.ts` picks the base
 * (the newest common snapshot), and `run.ts` sends the changes. Even a killed run leaves a base for the next one. Data
 * that only the target has becomes a recovery point, or the run fails.
 */
export { forward } from "./forward.ts";
export { FreezeBudget } from "./freeze-budget.ts";
export { gridSpanMs, keptUntilNow } from "./grid.ts";
export { forgetHandover, type HandoverRecord, readHandover, recoverHandover } from "./handover-disks.ts";
export { FREEZES_FROM_SECONDS, retentionOf } from "./job-executor.ts";
export { copyOnTarget, targetOf } from "./job-status.ts";
export { NodeReplication, type NodeReplicationOptions } from "./node-replication.ts";
export { epochOn } from "./planner.ts";
export { ProgressReporter } from "./progress-reporter.ts";
export type { ReplicationParts, ReplicationRequest, ReplicationSuccess } from "./request.ts";
export { replicate } from "./run.ts";
export { SnapshotMutex } from "./snapshot-mutex.ts";
export type { ReplicationTarget, VolumeStream } from "./target.ts";
export {
  abortReceives,
  answer,
  childFailure,
  OUT_OF_TOUCH_MS,
  type Receive,
  type Request,
  type Result,
  type ServedVolumes,
  serveRequests,
  TransferClient,
  type Verdict,
  watchChild,
  withinStall,
} from "./transfer/index.ts";
export type { Transport } from "./transport.ts";
