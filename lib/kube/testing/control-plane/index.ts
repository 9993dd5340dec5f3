/** Runs a real etcd and kube-apiserver for tests. Each is recorded on disk, so that leftovers can be cleaned up. */
export { type ControlPlane, LocalControlPlane } from "./control-plane.ts";
export { kindsEstablished } from "./established.ts";
export { createAuthority } from "./pki.ts";
export { borrowControlPlane, openPool } from "./pool.ts";
export { listRecords, removeControlPlane } from "./record.ts";
export { flagsOfVersion, type Network, toolNames } from "./servers.ts";
export { openControlPlane, startControlPlane, startLocalControlPlane, whyNoControlPlane } from "./start.ts";
