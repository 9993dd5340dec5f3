/**
 * Assigns GuestSnapshots to nodes, and runs SnapshotPolicies. A snapshot's data is kept if its object is deleted
 * together with its Guest, Cluster or namespace.
 */
export { snapshotsController } from "./controller.ts";
