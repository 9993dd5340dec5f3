/** The data path of synchronous replication. */
export { HostSyncSource } from "./source.ts";
export { HostSyncTarget } from "./target.ts";
export type * from "./types.ts";
