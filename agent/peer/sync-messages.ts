/** The request and the response with which two agents begin a session of synchronous replication. */
import { record, text } from "../runtime/index.ts";

/** Synchronous replication opens a migration channel to the target's agent under this name. Older agents reject it. */
export const SYNC_CHANNEL = "synchronous";

/** Asks the target to export clones of its copy of `guest`, for the session `id`. */
export const syncRequest = record({ guest: text, id: text });

/** The target's NBD export for synchronous writes. It has a secret: send it only over TLS, and never log it. */
export interface SyncExport {
  readonly address: string;
  readonly port: number;
  /** The pre-shared TLS key for the target's NBD export. */
  readonly key: string;
  /** By volume name: the id of the snapshot that the target cloned to receive the synchronous writes. */
  readonly versions: Readonly<Record<string, string>>;
}
