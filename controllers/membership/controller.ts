import { randomBytes as systemRandomBytes } from "node:crypto";
import { CLUSTER_NODES, CLUSTERS, type ClusterNode, isLeaving, MANAGERS } from "../../crds/index.ts";
import type { Clock } from "../../lib/clock.ts";
import { type KubeApi, NAMESPACES, patch } from "../../lib/kube/index.ts";
import { QnetdObserver } from "../qdevice/index.ts";
import {
  type CacheSnapshot,
  type Controller,
  inOrder,
  leaseContent,
  type Moment,
  NOTHING,
  nodeWithoutLoad,
  type Plan,
  recordEvent,
  type Work,
} from "../runtime/index.ts";
import { gatherKeys } from "./corosync-key.ts";
import { describePair } from "./disconnected-pairs.ts";
import { HostNames, hostNamesOf, type Resolve, resolveHere } from "./host-names.ts";
import { IN_USE_LABEL, isInUse } from "./in-use.ts";
import { planMembership, type View } from "./plan.ts";
import { isPlanValid } from "./plan-cache.ts";
import { quorumTransition } from "./quorum-events.ts";
import { dropsQDevice, haveRenewed, type Renewals, readRenewals } from "./renewals.ts";
import { buildView, type MembershipMemory, type ViewFacts } from "./view.ts";
import { workOf } from "./writes.ts";

/** The interval for checking Lease ages. A change of an object triggers a reconcile immediately. */
const REQUEUE_MS = 1_000;

export interface MembershipOptions {
  readonly client: Pick<KubeApi, "get" | "list">;
  readonly clock: Clock;
  /** The namespace of the Helm release, which holds the Secret with the corosync keys. */
  readonly releaseNamespace: string;
  /** Resolves a host name, or returns undefined if it has no address. Default: the system's resolver. */
  readonly resolve?: Resolve;
  /** The source of randomness for new corosync keys. Default: `crypto.randomBytes`. */
  readonly randomBytes?: (size: number) => Buffer;
}

export interface MembershipFacts extends ViewFacts {
  /** The ClusterNodes read directly from the API server, so at least as recent as the cached Cluster. */
  readonly nodes: readonly ClusterNode[];
  readonly renewals: Renewals;
}

/** The controller that decides which nodes form a namespace's corosync cluster, and with which configuration. */
export function membershipController(options: MembershipOptions): Controller<MembershipMemory, MembershipFacts> {
  const { client, clock, releaseNamespace, randomBytes = systemRandomBytes, resolve = resolveHere } = options;
  const names = new HostNames(resolve, clock);
  const qnetd = new QnetdObserver(client, releaseNamespace, clock);
  const ifLeaving = (object: { metadata: { resourceVersion?: string } } | undefined, snapshot: () => CacheSnapshot) =>
    snapshot().nodes.some(isLeaving) ? (object?.metadata.resourceVersion ?? "gone") : "";
  return {
    name: "membership",
    reads: {
      clusters: true,
      nodes: nodeWithoutLoad,
      guests: ifLeaving,
      resources: ifLeaving,
      inventories: ifLeaving,
      jobs: (job, snapshot) => `${ifLeaving(job, snapshot)}${job?.spec.transfer.network ?? ""}${job?.spec.mode ?? ""}`,
      leases: leaseContent,
      configMaps: true,
      // Watch labelled namespaces even without a Cluster: `IN_USE_LABEL` must be removed, as it blocks their deletion.
      namespaces: (namespace, snapshot) => {
        const isOurs = namespace?.metadata.labels?.[IN_USE_LABEL] !== undefined || snapshot().clusters.length > 0;
        return isOurs ? (namespace?.metadata.resourceVersion ?? "gone") : "";
      },
    },
    gather: {
      ...gatherKeys(client, releaseNamespace, randomBytes),
      ends: ({ namespace }) => isEnding(client, namespace),
      addresses: ({ nodes }) => names.resolve(hostNamesOf(nodes)),
      qnetd: () => qnetd.observe(),
      nodes: async ({ namespace }) => (await client.list(CLUSTER_NODES, { namespace })).items,
      renewals: ({ namespace }) => readRenewals(client, namespace),
    },
    plan: (snapshot, memory, now, facts) => planNamespace(snapshot, memory, now, facts, releaseNamespace),
  };
}

/**
 * Whether the namespace is being deleted or its Cluster is gone. A ClusterNode's deletion then does not mean that its
 * host should leave the cluster. The reads are uncached, since a watch could show the ClusterNode's deletion first.
 */
async function isEnding(client: MembershipOptions["client"], namespace: string): Promise<boolean> {
  const [found, clusters] = await Promise.all([
    client.get(NAMESPACES, { name: namespace }),
    client.list(CLUSTERS, { namespace }),
  ]);
  return found?.metadata.deletionTimestamp !== undefined || clusters.items.length === 0;
}

/** Plans one reconcile of a cluster's membership. `releaseNamespace` holds the Secret with the corosync keys. */
export function planNamespace(
  snapshot: CacheSnapshot,
  before: MembershipMemory | undefined,
  now: Moment,
  facts: Partial<MembershipFacts>,
  releaseNamespace: string,
): Plan<MembershipMemory, MembershipFacts> {
  const { namespace, clusters, nodes, config } = snapshot;
  const agentStates = [...snapshot.agents().values()].map(({ liveness }) => liveness);
  const known = JSON.stringify([now.changes, agentStates]);
  if (before !== undefined && isPlanValid(before.rest, known, now.elapsedMs))
    return { work: NOTHING, memory: before, requeueAfterMs: REQUEUE_MS };
  const label = labelWork(snapshot);
  if (clusters.length === 0 && nodes.length === 0) return { work: label };

  const seen = buildView(snapshot, before, now, facts, releaseNamespace);
  if ("needs" in seen) return seen;
  if ("first" in seen) return { work: inOrder(label, seen.first), memory: seen.memory, requeueAfterMs: 0 };
  const { view } = seen;
  const cached = planMembership(view);
  // Read the ClusterNodes uncached before lowering `status.config.longestWatchdogTimeoutSeconds`. A stale one could
  // hide a host's longer watchdog timeout, and that host would be fenced too early.
  if (cached.shortensWatchdog && facts.nodes === undefined) return { needs: ["nodes"] };
  const plan = cached.shortensWatchdog ? planMembership({ ...view, nodes: facts.nodes ?? nodes }) : cached;
  const always = inOrder(label, ...disconnectionEvents(plan.cluster, view));
  if (dropsQDevice(view, plan.decision)) {
    if (facts.renewals === undefined) return { needs: ["renewals"] };
    const { renewals = facts.renewals } = seen.memory;
    if (!haveRenewed(view, renewals, facts.renewals))
      return { work: always, memory: { ...seen.memory, renewals }, requeueAfterMs: REQUEUE_MS };
  }

  const { news, told } = quorumEvents(plan.cluster, view, seen.memory);
  const isStable = plan.decision.step === "Stable" && plan.jobsToRemove.length === 0 && plan.released.length === 0;
  const { rest: _, renewals: _renewals, behind: behindBefore, ...memory } = seen.memory;
  const behind = behindNow(plan.decision, view, behindBefore, now.elapsedMs);
  return {
    work: inOrder(always, news, workOf(view, plan, { namespace, releaseNamespace, config })),
    // Remember the inputs of a stable membership (`rest`), so that later reconciles skip planning until they change.
    memory: {
      ...memory,
      ...told,
      ...(behind === undefined ? {} : { behind }),
      ...(isStable ? { rest: { known, atMs: now.elapsedMs } } : {}),
    },
    requeueAfterMs: REQUEUE_MS,
  };
}

function behindNow(
  { step, node }: { readonly step: string; readonly node?: string },
  { agents }: View,
  before: MembershipMemory["behind"],
  nowMs: number,
): MembershipMemory["behind"] {
  if (step !== "Load" || node === undefined || agents.get(node)?.liveness.state !== "Alive") return undefined;
  return before?.node === node ? before : { node, sinceMs: nowMs };
}

/** Emits an event when quorum is lost or regained. Uses the stored status, so a new leader does not repeat it. */
function quorumEvents(
  cluster: View["clusters"][number] | undefined,
  { nodes }: View,
  { quorum }: MembershipMemory,
): { readonly news: Work; readonly told?: Pick<MembershipMemory, "quorum"> } {
  if (cluster === undefined) return { news: NOTHING };
  const { told, news } = quorumTransition(quorum, cluster, cluster.status, nodes);
  if (news === undefined) return { news: NOTHING, told: { quorum: told } };
  const { note, ...event } = news;
  return { news: recordEvent(note, { regarding: cluster, action: "WatchQuorum", ...event }), told: { quorum: told } };
}

/** Emits one warning event for each pair of hosts that has newly lost contact on all links. */
function disconnectionEvents(cluster: View["clusters"][number] | undefined, { disconnectedPairs }: View): Work[] {
  if (cluster === undefined) return [];
  const event = { regarding: cluster, type: "Warning", reason: "HostsDeaf", action: "WatchLinks" } as const;
  return disconnectedPairs.flatMap((pair) => (pair.isNew ? [recordEvent(describePair(pair), event)] : []));
}

/**
 * Labels a namespace whose Cluster is in use, for the admission policy that blocks the namespace's deletion. That
 * policy cannot look up the Cluster itself.
 */
function labelWork({ namespace, self, clusters }: CacheSnapshot): Work {
  if (self === undefined || self.metadata.deletionTimestamp !== undefined) return NOTHING;
  const label = clusters.some(isInUse) ? "true" : null;
  if ((self.metadata.labels?.[IN_USE_LABEL] ?? null) === label) return NOTHING;
  return patch(
    NAMESPACES,
    { name: namespace },
    { metadata: { labels: { [IN_USE_LABEL]: label } } },
    MANAGERS.membership,
  );
}
