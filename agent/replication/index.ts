export { NodeReplication } from "./node-replication.ts";
export { newestCompleteSet } from "./planner.ts";
export type { ReplicationParts, ReplicationRequest } from "./request.ts";
export { replicate } from "./run.ts";
export { SourceTurns } from "./source-turns.ts";
