/** Collects a namespace's current problems. Pure. */
import {
  type Cluster,
  findIncidents,
  findProblems,
  findStalls,
  type Problem,
  type ProcessAges,
  type RecoveryPoint,
  type Subject,
  wantsMaintenance,
} from "../../crds/index.ts";
import type { CacheSnapshot } from "../runtime/index.ts";

export interface View {
  readonly cluster: Cluster;
  readonly problems: readonly Problem[];
}

/** The inputs for finding a cluster's problems that do not come from the watch caches. */
interface Extras {
  readonly points: readonly RecoveryPoint[];
  readonly ages: ProcessAges;
}

const KINDS = [
  "nodes",
  "guests",
  "resources",
  "groups",
  "rules",
  "jobs",
  "haPolicies",
  "replicationPolicies",
  "backupStores",
  "backupPolicies",
  "backups",
  "snapshotPolicies",
  "failoverTests",
  "peers",
  "mirrors",
  "guestMirrors",
] as const;

export function viewOf(cluster: Cluster, snapshot: CacheSnapshot, { points, ages }: Extras, wallMs: number): View {
  const incidents = findIncidents(snapshot.nodes, snapshot.resources, wallMs);
  // Hosts that are fenced or in maintenance need no extra alert for having left the membership.
  const absent = new Set([
    ...incidents.filter(({ type, isOver }) => type === "ClusterNode Fenced" && !isOver).map(({ name }) => name),
    ...snapshot.nodes.filter(wantsMaintenance).map(({ metadata }) => metadata.name),
  ]);
  const objects = [cluster, ...KINDS.flatMap<Subject>((kind) => snapshot[kind]), ...points];
  const problems = findProblems(objects, wallMs).map((each) =>
    each.type === "ClusterNode Member" && absent.has(each.name) ? { ...each, isSymptom: true } : each,
  );
  return { cluster, problems: [...incidents, ...problems, ...findStalls(cluster.metadata.name, ages)] };
}
