/** The request and the response with which two agents begin a session of synchronous replication. */
import { list, number, type Of, optional, record, text } from "../runtime/index.ts";

/** Synchronous replication opens a migration channel to the target's agent under this name. */
export const SYNC_CHANNEL = "synchronous";

/**
 * Asks the target to export clones of its copy of `guest`, for the session `id`. With `completeId`, it instead states
 * that the clones of that session are complete, and `id` is empty.
 */
export const syncRequest = record({
  guest: text,
  id: text,
  completeId: optional(text),
  /** The volumes that the machine has, including any that have left the spec. */
  attached: optional(list(text)),
});
export type SyncRequest = Of<typeof syncRequest>;

/**
 * The response to `completeId`: the free space of the clones' fullest storage, what a failover would have to write
 * before the guest starts, and why flushes are not durable there.
 */
export const cloneUsage = record({ freeBytes: number, stagedBytes: number, warning: optional(text) });
export type CloneUsage = Of<typeof cloneUsage>;

/** The target's NBD export for synchronous writes. It has a secret: send it only over TLS, and never log it. */
export interface SyncExport {
  readonly address: string;
  readonly port: number;
  /** The pre-shared TLS key for the target's NBD export. */
  readonly key: string;
  /** By volume name: the id of the snapshot that the target cloned to receive the synchronous writes. */
  readonly versions: Readonly<Record<string, string>>;
}
