/** The data path of synchronous replication. It never detaches a guest from its target unless asked to. */
export { HostSyncSource } from "./source.ts";
export { HostSyncTarget } from "./target.ts";
export type * from "./types.ts";
