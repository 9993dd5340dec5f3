import {
  type Cluster,
  type ClusterNode,
  type DiskInventory,
  type Guest,
  type GuestMirror,
  type HAGroup,
  type HAResource,
  type HARule,
  type Migration,
  nodeLeaseName,
  type ReplicationJob,
} from "../../crds/index.ts";
import type { Lease } from "../../lib/kube/index.ts";

/** An immutable snapshot of the objects in one namespace that HA decisions read. */
export interface ClusterObjects {
  readonly cluster: Cluster;
  readonly nodes: readonly ClusterNode[];
  readonly guests: readonly Guest[];
  readonly resources: readonly HAResource[];
  readonly groups: readonly HAGroup[];
  readonly rules: readonly HARule[];
  readonly jobs: readonly ReplicationJob[];
  readonly inventories: readonly DiskInventory[];
  readonly migrations: readonly Migration[];
  readonly guestMirrors?: readonly GuestMirror[];
  readonly leases: readonly Lease[];
}

/** The Lease of this node; undefined when it has none. */
export function leaseOf(node: string, leases: readonly Lease[]): Lease | undefined {
  const name = nodeLeaseName(node);
  return leases.find(({ metadata }) => metadata.name === name);
}
