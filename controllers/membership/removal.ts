/** What prevents the removal of a node from its cluster. Pure. */
import {
  type ClusterNode,
  type DataSources,
  type Guest,
  guestsBoundTo,
  guestsByName,
  type HAResource,
  hasJoinedCluster,
  isGenerated,
  isJustDeleted,
  mayNeedSyncCopy,
  type ReplicationJob,
} from "../../crds/index.ts";
import type { KubeObject } from "../../lib/kube/index.ts";
import { onceForEach } from "../../lib/memo.ts";
import type { AgentLiveness } from "../runtime/index.ts";

export interface RemovalInput extends DataSources {
  readonly node: ClusterNode;
  readonly guests: readonly Guest[];
  readonly jobs: readonly ReplicationJob[];
  readonly resources: readonly HAResource[];
  /** Whether a node's agent renews its Lease. */
  readonly isAlive: (node: string) => boolean;
  /** See `isFenced`. */
  readonly fenced: boolean;
  /** All ClusterNodes are being deleted. */
  readonly nobodyStays: boolean;
}

export interface RemovalFacts {
  /** A message naming what blocks the node's removal, such as guests or jobs. */
  readonly neededBy?: string;
  /** Why the node's corosync is not proven to be stopped. */
  readonly notOff?: string;
  /** `spec.detach` confirms that a silent host stays off. It also has no guests, since it may merely be cut off. */
  readonly staysOff?: true;
  /** Replication jobs that target the node, and are deleted with it. */
  readonly jobsToRemove: readonly ReplicationJob[];
}

const NOBODY_STAYS =
  "all ClusterNodes are being deleted, so none leaves and every host stays as it is; apply them again when they are gone";
const JUST_DELETED = "its removal begins in a few seconds, unless all ClusterNodes are deleted";

export function removalFacts(input: RemovalInput): RemovalFacts {
  const { node, jobs, isAlive, fenced, nobodyStays } = input;
  const { name } = node.metadata;
  if (nobodyStays) return { jobsToRemove: [], neededBy: NOBODY_STAYS };
  if (hasJoinedCluster(node) && isJustDeleted(node, input.wallMs)) return { jobsToRemove: [], neededBy: JUST_DELETED };
  const guests = guestsOf(name, input);
  const drains = node.spec.removalPolicy === "Drain";
  // Do not delete a ReplicationPolicy's jobs to the leaving node. The policy does, once it has made copies elsewhere.
  // The status of a reversed job follows its guest with a delay, so either target counts.
  const bySpec = jobsByTarget(jobs).get(name) ?? [];
  const byStatus = policyJobsByCopy(jobs).get(name) ?? [];
  // `Force` spares only the jobs with `Pause`, whose guests would write alone until their next copy is complete.
  const isSpared = ({ spec }: ReplicationJob) =>
    drains || (spec.mode === "Synchronous" && spec.onTargetFailure === "Pause");
  const ofPolicies = [...new Set([...bySpec.filter(isGenerated), ...byStatus])].filter(isSpared);
  const toHere = bySpec.filter((job) => !ofPolicies.includes(job));
  const statusOf = ({ spec }: ReplicationJob) => guestsByName(input.guests).get(spec.guestName)?.status ?? {};
  // The copy of a synchronous job may be the only one with the guest's last writes.
  const failingOver = [...toHere, ...ofPolicies].filter((job) => {
    if (job.spec.mode !== "Synchronous" || statusOf(job).lastNodeName === undefined) return false;
    const state = input.resources.find(({ metadata }) => metadata.name === job.spec.guestName)?.status?.state;
    const guest = guestsByName(input.guests).get(job.spec.guestName);
    return mayNeedSyncCopy(guest, job, isAlive, input) || state === "Fence" || state === "Recovery";
  });
  // The job of a guest on this node runs in reverse, and its copy is the data that remain in the cluster.
  const isUnused = (job: ReplicationJob) =>
    job.metadata.deletionTimestamp === undefined && statusOf(job).nodeName !== name && !failingOver.includes(job);
  const jobsToRemove = drains && guests.length > 0 ? [] : toHere.filter(isUnused);
  const neededBy = drains ? neededFor(name, guests, toHere, ofPolicies, failingOver) : undefined;
  const notOff = offProblem(node, isAlive(name), fenced);
  const staysOff = !isAlive(name) && node.spec.detach?.confirm === name && guests.length === 0;
  return { jobsToRemove, ...(neededBy && { neededBy }), ...(notOff && { notOff }), ...(staysOff && { staysOff }) };
}

/** The guests that are bound to the node or moving to it. A moving guest is bound only when it arrives. */
function guestsOf(node: string, { guests, resources }: RemovalInput): readonly KubeObject[] {
  const arriving = (resourcesByTarget(resources).get(node) ?? []).flatMap(
    ({ metadata }) => guestsByName(guests).get(metadata.name) ?? [],
  );
  return [...new Set([...guestsBoundTo(node, guests), ...arriving])];
}

const resourcesByTarget = onceForEach((all: readonly HAResource[]) =>
  Map.groupBy(all, ({ status }) => status?.targetNodeName),
);
const jobsByTarget = onceForEach((all: readonly ReplicationJob[]) =>
  Map.groupBy(all, ({ spec }) => spec.targetNodeName),
);
const policyJobsByCopy = onceForEach((all: readonly ReplicationJob[]) =>
  Map.groupBy(all.filter(isGenerated), copiesTo),
);

function copiesTo({ spec, status }: ReplicationJob): string {
  return status?.targetNodeName ?? spec.targetNodeName;
}

function neededFor(
  node: string,
  guests: readonly KubeObject[],
  jobs: readonly KubeObject[],
  ofPolicies: readonly KubeObject[],
  failingOver: readonly KubeObject[],
): string | undefined {
  if (guests.length > 0) {
    return `${naming("guest", guests)} on ${node}: when the node is deleted, guests under HA or with a run strategy leave it by themselves; migrate or delete the others, or set spec.removalPolicy: Force`;
  }
  if (failingOver.length > 0)
    return `${naming("synchronous job", failingOver)} to ${node}: a failover may need the copy; recover the guest, or delete the job`;
  if (jobs.length > 0) return `${naming("replication job", jobs)} to ${node}: being removed`;
  if (ofPolicies.length > 0)
    return `${naming("replication job", ofPolicies)} to ${node}: other nodes get copies first (see kubectl get replicationpolicies); if there is no other node, set spec.removalPolicy: Force`;
  return undefined;
}

function naming(kind: string, objects: readonly KubeObject[]): string {
  const names = objects.map(({ metadata }) => metadata.name).sort();
  const some = names.slice(0, 5).join(", ");
  return `${kind}${names.length > 1 ? "s" : ""} ${some}${names.length > 5 ? ` and ${names.length - 5} more` : ""}`;
}

function offProblem(
  { metadata: { name }, spec, status }: ClusterNode,
  alive: boolean,
  fenced: boolean,
): string | undefined {
  if (alive)
    return status?.corosync?.running === false && status.corosync.cleanupPending !== true
      ? undefined
      : `waiting for the agent of ${name} to report that its corosync is off and its files are removed`;
  if (fenced || spec.detach?.confirm === name) return undefined;
  return `${name} does not answer and is not proven off: power it off, then confirm with spec.detach: {confirm: ${name}}`;
}

/** Whether the node was fenced, and its agent has not returned. */
export function isFenced({ status }: ClusterNode, agent: AgentLiveness): boolean {
  if (agent.state === "Fenced") return true;
  // `lastSeenTime` changes only with the boot, so only the Lease shows a return without a reboot.
  if (agent.state === "Alive" || (agent.state === "Silent" && agent.holdsLease)) return false;
  const { fenceTime = "" } = status?.fence?.lastFence ?? {};
  return Date.parse(fenceTime) > Date.parse(status?.agent?.lastSeenTime ?? "1970-01-01T00:00:00Z");
}
