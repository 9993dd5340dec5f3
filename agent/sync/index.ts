/** Synchronous replication: this agent's side of docs/internals/sync-protocol.md. */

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
