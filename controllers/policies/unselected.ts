/** What happens to the jobs of a guest that no ReplicationPolicy selects any more. Pure. */
import {
  dataByNode,
  GUESTS_ANNOTATION,
  guestsByName,
  mayNeedSyncCopy,
  parseRunningGuests,
  pausesWithoutTarget,
  REPLICATION_JOBS,
  type ReplicationJob,
} from "../../crds/index.ts";
import { type Lease, remove } from "../../lib/kube/index.ts";
import { listed } from "../counted.ts";
import { type CacheSnapshot, NOTHING, recordEvent, type Work } from "../runtime/index.ts";
import type { Policy } from "./claims.ts";
import { isOnline } from "./copies.ts";
import { isLost, type JobContext, removeWithCopies } from "./guest-jobs.ts";
import { countdown, ownerOf, startsAsNew } from "./managed.ts";

/** The plan for a generated object whose guest has no policy. */
export interface Unselected {
  readonly guest: string;
  readonly work: Work;
  /** The policy that has only just stopped selecting the guest, so a warning event is due. */
  readonly releasedBy?: Policy;
}

/** Replication failures that suggest that the copy has data which the guest's node lacks, so it must not be deleted. */
const SOURCE_LACKS_DATA = new Set(["StorageMissing", "DataMissing", "NoCommonBase", "Diverged", "TargetNewer"]);

/**
 * Plans the deletion of a ReplicationJob once no policy selects its guest. It waits `removalDelaySeconds`, in case a
 * label was mistyped or a manifest deleted by mistake. The copy is destroyed only if the Guest and the policy still
 * exist, and the guest's node is online and has the disks.
 */
export function planUnselected(
  job: ReplicationJob,
  { guests, leases, replicationPolicies: policies }: CacheSnapshot,
  { cluster, nodes, inventories, wallMs }: Omit<JobContext, "load">,
): Unselected {
  const { spec, status } = job;
  const found = guestsByName(guests).get(spec.guestName);
  const owner = ownerOf(job, policies);
  const { write, isNew, isOver } = countdown(REPLICATION_JOBS, job, owner, wallMs);
  const guest = spec.guestName;
  const waiting = { guest, work: write ?? NOTHING, ...(isNew && found && owner && { releasedBy: owner }) };
  const withoutCopies = { guest, work: remove(REPLICATION_JOBS, job) };
  // A process outlives its Guest, and would write alone without the job.
  const isPausing = found === undefined && pausesWithoutTarget(guest, [job], cluster);
  const runsOn = (lease: Lease) => parseRunningGuests(lease.metadata.annotations?.[GUESTS_ANNOTATION])?.has(guest);
  if (isPausing && leases.some(runsOn)) return waiting;
  const target = status?.targetNodeName ?? spec.targetNodeName;
  const sources = { cluster, inventories, wallMs };
  // The job keeps a draining node in the cluster, and a failover may need its synchronous copy.
  const isNeeded = nodes.has(target) && mayNeedSyncCopy(found, job, (node) => isOnline(nodes.get(node)), sources);
  if ((isLost(nodes, target) && !isNeeded) || startsAsNew(found)) return withoutCopies;
  if (found === undefined) return isOver || (status?.copies ?? []).length === 0 ? withoutCopies : waiting;
  const home = found.status?.nodeName ?? "";
  const data = dataByNode(found, [home], sources).get(home);
  const isHome =
    isOnline(nodes.get(home)) && data?.is === "Newest" && !SOURCE_LACKS_DATA.has(status?.lastRun?.reason ?? "");
  if (!isOver || !isHome) return waiting;
  return owner === undefined ? withoutCopies : { guest, work: removeWithCopies(job) };
}

/** Emits a warning event when a policy stops selecting guests. */
export function unselectedEvent(policy: Policy, unselected: readonly Unselected[]): Work {
  const guests = new Set(unselected.flatMap(({ guest, releasedBy }) => (releasedBy === policy ? guest : [])));
  if (guests.size === 0) return NOTHING;
  const { name, namespace } = policy.metadata;
  const note = `no policy selects ${listed([...guests])} any more; kubectl quorate status -n ${namespace} says when that takes effect`;
  const event = { regarding: policy, type: "Warning", reason: "GuestsUnselected", action: "Release" } as const;
  return recordEvent(note, event, { namespace, policy: name });
}
