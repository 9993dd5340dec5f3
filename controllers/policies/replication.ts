/** Generates the ReplicationJobs of the guests that ReplicationPolicies select. Pure. */
import { type Cluster, type Guest, type ReplicationJob, withoutStandbys } from "../../crds/index.ts";
import { storageProblem } from "../replication/index.ts";
import { apart, type CacheSnapshot, type Work } from "../runtime/index.ts";
import { claim } from "./claims.ts";
import { copyingOf } from "./copies.ts";
import { type JobContext, planGuestJobs } from "./guest-jobs.ts";
import { isManaged } from "./managed.ts";
import { replicationStatus } from "./replication-status.ts";
import { Load } from "./targets.ts";
import { planUnselected, unselectedEvent } from "./unselected.ts";

/** The polling interval while old ReplicationJobs are kept until the jobs that replace them have complete copies. */
const REPLACING_MS = 10_000;
/**
 * How often to check for copies that have become too old, and for obsolete ReplicationJobs that are due for deletion.
 */
const TIMES_MS = 60_000;

export interface ReplicationPlan {
  readonly work: Work;
  readonly requeueAfterMs?: number;
}

/** Computes the writes for all ReplicationPolicies of a namespace. `wallMs` is the current Unix time. */
export function planReplication(snapshot: CacheSnapshot, cluster: Cluster, wallMs: number): ReplicationPlan {
  const { replicationPolicies: policies, guests, jobs } = snapshot;
  if (policies.length === 0) return { work: apart() };
  const jobsOf = Map.groupBy(jobs, ({ spec }) => spec.guestName);
  const context = jobContext(snapshot, cluster, jobsOf, wallMs);
  const replicable = guests.filter((guest) => isReplicable(guest, cluster));
  const { policyOf, overlaps } = claim(policies, replicable);
  const active = new Set(withoutStandbys(replicable, snapshot.guestMirrors));

  const plans = replicable.flatMap((guest) => {
    const { name } = guest.metadata;
    const policy = policyOf.get(name);
    if (policy === undefined) return [];
    const plan = planGuestJobs(guest, policy, jobsOf.get(name) ?? [], context);
    // A standby keeps its jobs for its return, but they do not run.
    return [{ policy, plan: { ...plan, isStale: plan.isStale && active.has(guest) } }];
  });
  const unselected = jobs
    .filter(
      (job) => isManaged(job) && !policyOf.has(job.spec.guestName) && job.metadata.deletionTimestamp === undefined,
    )
    .map((job) => planUnselected(job, snapshot, context));
  const statusWrites = policies.flatMap((policy) => {
    const progress = {
      guests: plans.flatMap((each) => (each.policy === policy ? [each.plan] : [])),
      unselected: unselected.filter(({ owner }) => owner === policy),
      overlaps: overlaps.get(policy.metadata.name) ?? [],
    };
    return [replicationStatus(policy, progress, wallMs), unselectedEvent(policy, progress.unselected)];
  });
  const isReplacing = plans.some(({ plan }) => plan.isReplacing);
  const hasTimes = unselected.length > 0 || policies.some(({ spec }) => spec.maxDataAgeSeconds !== undefined);
  return {
    work: apart(...plans.flatMap(({ plan }) => plan.work), ...unselected.map(({ work }) => work), ...statusWrites),
    ...(isReplacing ? { requeueAfterMs: REPLACING_MS } : hasTimes ? { requeueAfterMs: TIMES_MS } : {}),
  };
}

function jobContext(
  { guests, nodes, inventories }: CacheSnapshot,
  cluster: Cluster,
  jobsOf: ReadonlyMap<string, readonly ReplicationJob[]>,
  wallMs: number,
): JobContext {
  const load = new Load();
  for (const { metadata, status } of guests)
    for (const { source, target } of copyingOf(jobsOf.get(metadata.name) ?? [], status?.nodeName ?? ""))
      if (target !== undefined) load.add(source, target);
  return { cluster, nodes: new Map(nodes.map((node) => [node.metadata.name, node])), inventories, load, wallMs };
}

/** False for guests with no disks, or only shared ones. */
function isReplicable(guest: Guest, cluster: Cluster): boolean {
  return storageProblem(guest, guest.status?.nodeName ?? "", cluster)?.reason !== "NothingToReplicate";
}
