/**
 * The agent's side of synchronous replication (docs/internals/sync-protocol.md). While `Guest.status.synchronous` is
 * InSync, a guest's write completes only once the target node has it too, in a writable clone of its copy.
 */

export { SyncCopies } from "./copies.ts";
export type {
  JoinOptions,
  PrepareOptions,
  Session,
  SourceStatus,
  SyncSource,
  SyncTarget,
  TargetStatus,
} from "./mechanics/index.ts";
export { NodeSync } from "./node-sync.ts";
export type { SyncMechanics, SyncParts } from "./parts.ts";
