/** The QEMU, NBD and storage operations of synchronous replication. Only callers decide to detach a guest's target. */
export { HostSyncSource } from "./source.ts";
export { HostSyncTarget } from "./target.ts";
export type * from "./types.ts";
