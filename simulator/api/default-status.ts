import type { ResourceType } from "../../lib/kube/index.ts";

/** The kinds whose CRD has a default status. They are listed here because the bundle lacks the CRDs' YAML files. */
const KINDS: ReadonlySet<string> = new Set([
  "BackupPolicy",
  "BackupStore",
  "Cluster",
  "ClusterNode",
  "ClusterPeer",
  "FailoverTest",
  "Guest",
  "GuestImage",
  "GuestTemplate",
  "HAGroup",
  "HAPolicy",
  "HAResource",
  "HARule",
  "Mirror",
  "ReplicationJob",
  "ReplicationPolicy",
  "SnapshotPolicy",
]);

/** The status that the API server gives to an object without one. */
export function defaultStatus({ kind }: ResourceType): object | undefined {
  return KINDS.has(kind) ? { observedGeneration: -1 } : undefined;
}
