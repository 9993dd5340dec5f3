/** What happens to the jobs of a guest that no ReplicationPolicy selects any more. Pure. */
import {
  dataByNode,
  GUESTS_ANNOTATION,
  lastRestoreMs,
  MANAGERS,
  mayNeedSyncCopy,
  parseRunningGuests,
  pausesWithoutTarget,
  REPLICATION_JOBS,
  type ReplicationJob,
  type ReplicationPolicy,
  UNSELECTED_ANNOTATION,
} from "../../crds/index.ts";
import { type Lease, patch, remove, rfc3339 } from "../../lib/kube/index.ts";
import { counted, listed } from "../counted.ts";
import { type CacheSnapshot, NOTHING, recordEvent, type Work } from "../runtime/index.ts";
import { isOnline } from "./copies.ts";
import { isLost, type JobContext, removeWithCopies } from "./guest-jobs.ts";
import { ownerOf } from "./managed.ts";

export interface Unselected {
  readonly guest: string;
  /** The policy that owns the job. */
  readonly owner?: ReplicationPolicy;
  readonly work: Work;
  /** When the job will be deleted, in milliseconds since the epoch. Absent: it is deleted now, or never. */
  readonly removalMs?: number;
  /** The policy has only just stopped selecting the job's guest, so a warning event is due. */
  readonly isNew?: boolean;
}

/** Replication failures that suggest that the copy has data which the guest's node lacks, so it must not be deleted. */
const SOURCE_LACKS_DATA = new Set(["StorageMissing", "DataMissing", "NoCommonBase", "Diverged", "TargetNewer"]);

/**
 * Plans the deletion of a ReplicationJob and its copy once no policy selects its guest. It waits `removalDelaySeconds`,
 * in case a label was mistyped. It also waits until the guest's node is online and has the disks, so that the guest's
 * only data are never deleted.
 */
export function planUnselected(
  job: ReplicationJob,
  { guests, leases, replicationPolicies: policies }: CacheSnapshot,
  { cluster, nodes, inventories, wallMs }: Omit<JobContext, "load">,
): Unselected {
  const { metadata, spec, status } = job;
  const found = guests.find((each) => each.metadata.name === spec.guestName);
  const of = { guest: spec.guestName };
  // A process outlives its Guest, and would write alone without the job.
  const isPausing = found === undefined && pausesWithoutTarget(spec.guestName, [job], cluster);
  const runsOn = (lease: Lease) => parseRunningGuests(lease.metadata.annotations?.[GUESTS_ANNOTATION])?.has(of.guest);
  if (isPausing && leases.some(runsOn)) return { ...of, work: NOTHING };
  const target = status?.targetNodeName ?? spec.targetNodeName;
  const sources = { cluster, inventories, jobs: [job], wallMs };
  // The job keeps a draining node in the cluster, and a failover may need its synchronous copy.
  const isNeeded = nodes.has(target) && mayNeedSyncCopy(found, job, (node) => isOnline(nodes.get(node)), sources);
  // The Guest or the target node is gone. Delete the job at once, but keep its copies.
  if (found === undefined || (isLost(nodes, target) && !isNeeded))
    return { ...of, work: remove(REPLICATION_JOBS, job) };
  const owner = ownerOf(job, policies);
  if (owner === undefined) return { ...of, work: NOTHING };
  const delayMs = owner.spec.removalDelaySeconds * 1000;
  const sinceMs = Date.parse(metadata.annotations?.[UNSELECTED_ANNOTATION] ?? "");
  if (Number.isNaN(sinceMs)) {
    const annotations = { [UNSELECTED_ANNOTATION]: rfc3339(wallMs) };
    const work = patch(REPLICATION_JOBS, metadata, { metadata: { uid: metadata.uid, annotations } }, MANAGERS.policies);
    return { ...of, owner, work, removalMs: wallMs + delayMs, isNew: true };
  }
  const home = found.status?.nodeName ?? "";
  const data = dataByNode(found, [home], sources).get(home);
  const isHome =
    isOnline(nodes.get(home)) && data?.is === "Newest" && !SOURCE_LACKS_DATA.has(status?.lastRun?.reason ?? "");
  // An etcd restore can bring back a label that the user had corrected, so the delay begins again.
  const removalMs = Math.max(sinceMs, lastRestoreMs(cluster) || 0) + delayMs;
  if (wallMs >= removalMs && isHome) return { ...of, owner, work: removeWithCopies(job) };
  return { ...of, owner, work: NOTHING, removalMs };
}

/**
 * The warning that ReplicationJobs and their copies will be deleted, because no policy selects their guests.
 * @param waiting must not be empty
 */
export function removalNotice(waiting: readonly Unselected[]): string {
  const guests = listed([...new Set(waiting.map(({ guest }) => guest))]);
  const firstMs = Math.min(...waiting.flatMap(({ removalMs }) => removalMs ?? []));
  return `no policy selects the guests of ${counted(waiting.length, "job")} any more (${guests}): from ${rfc3339(firstMs)} on they are deleted with their copies; to keep them, have the guests selected again`;
}

/** Emits a warning event when a policy stops selecting guests, whose jobs and copies will then be deleted. */
export function unselectedEvent(policy: ReplicationPolicy, unselected: readonly Unselected[]): Work {
  const news = unselected.filter(({ isNew }) => isNew);
  if (news.length === 0) return NOTHING;
  const event = { regarding: policy, type: "Warning", reason: "GuestsUnselected", action: "Release" } as const;
  return recordEvent(removalNotice(news), event, {
    namespace: policy.metadata.namespace,
    policy: policy.metadata.name,
  });
}
