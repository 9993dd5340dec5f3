export { NodeReplication, type NodeReplicationOptions } from "./node-replication.ts";
export { newestCompleteSet } from "./planner.ts";
export type { ReplicationParts, ReplicationRequest } from "./request.ts";
export { replicate } from "./run.ts";
export { SourceTurns } from "./source-turns.ts";
export type { ReplicationTarget, VolumeStream } from "./target.ts";
export { type Channel, count, list, number, RateLimit, record, text, textThat } from "./transfer/index.ts";
export type { Transport } from "./transport.ts";
