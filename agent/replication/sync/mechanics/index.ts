/** The QEMU, NBD and storage operations of synchronous replication. They never detach a copy on their own. */
export { HostSyncSource } from "./source.ts";
export { HostSyncTarget } from "./target.ts";
export type * from "./types.ts";
