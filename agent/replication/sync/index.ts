/**
 * The agent's side of synchronous replication (docs/internals/sync-protocol.md). While a copy is recorded as InSync,
 * its guest completes no write without the target.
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
