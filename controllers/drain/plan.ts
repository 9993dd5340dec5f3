/** What cordon, drain and uncordon of a Kubernetes Node mean for its host. Pure. */
import {
  CLUSTER_NAMESPACE_LABEL,
  CLUSTER_NODES,
  type ClusterNode,
  CORDONED,
  DRAINED,
  findCondition,
  MANAGERS,
  votesOf,
  whyEtcdNeeds,
  whyQuorumNeeds,
} from "../../crds/index.ts";
import {
  applyStatus,
  create,
  identityOf,
  type Node,
  PODS,
  type Pod,
  patch,
  remove,
  rfc3339,
} from "../../lib/kube/index.ts";
import { conditionsOf, type Finding, ownStatusDiffers } from "../conditions.ts";
import { apart, inOrder, NOTHING, recordEvent, type Work } from "../runtime/index.ts";
import { FINALIZER, podFor } from "./pod.ts";
import { type DrainObjects, remainingOn, remainingText } from "./remaining.ts";

export interface DrainView {
  /** The host's Kubernetes Node. Undefined if it does not exist, or lacks `CLUSTER_NAMESPACE_LABEL`. */
  readonly kubeNode: Node | undefined;
  /** The ClusterNodes with the same name as the Kubernetes Node, in all namespaces. */
  readonly nodes: readonly ClusterNode[];
  readonly pod: Pod | undefined;
  readonly objectsOf: (namespace: string) => DrainObjects;
  /**
   * The hosts whose drain has completed, which the cache may not show yet. Without this set, two concurrent drains
   * could each count the other host's corosync vote, and together lose quorum.
   */
  readonly drained: ReadonlySet<string>;
  readonly wallMs: number;
}

export interface DrainSettings {
  readonly releaseNamespace: string;
  /** The image of the placeholder pods that make `kubectl drain` wait. If unset, drains are ignored. */
  readonly drainImage?: string | undefined;
}

export interface DrainPlan {
  readonly work: Work;
  readonly isDrained?: boolean;
  readonly requeueAfterMs?: number;
}

const WHILE_WAITING_MS = 1_000;
const WHILE_DRAINED_MS = 10_000;

/** Whether `kubectl drain` has evicted the host's placeholder pod. Meaningful only while the Node is cordoned. */
export function appearsDrained({ pod, nodes }: Pick<DrainView, "pod" | "nodes">): boolean {
  return pod?.metadata.deletionTimestamp !== undefined || nodes.some((node) => findCondition(node, DRAINED));
}

export function planDrain(view: DrainView, { releaseNamespace, drainImage }: DrainSettings): DrainPlan {
  const { kubeNode, nodes, pod, wallMs } = view;
  // Take the cluster's namespace from the Kubernetes Node's label. If any namespace counted, a user could block the
  // Node's drain by creating a ClusterNode of the same name in their own.
  const namespace = kubeNode?.metadata.labels?.[CLUSTER_NAMESPACE_LABEL];
  const node = nodes.find(({ metadata }) => metadata.namespace === namespace);
  const clearOthers = (kept?: ClusterNode) => nodes.filter((one) => one !== kept).map((one) => show(one, [], wallMs));
  if (kubeNode === undefined || node === undefined || drainImage === undefined)
    return { work: apart(...clearOthers(), discard(pod)) };

  const isCordoned = kubeNode.spec?.unschedulable === true;
  const isDraining = isCordoned && appearsDrained({ pod, nodes: [node] });
  const drained = isDraining ? drainedOf(node, view) : undefined;
  const findings = [...(isCordoned ? [cordoned(node)] : []), ...(drained ? [drained] : [])];
  const holds = drained?.status === "False";
  const keepPod = (): Work => {
    // `kubectl drain` waits only for pods, so a placeholder pod stands in for the host's guests. Create it if it is
    // missing, except during a drain that has nothing left to wait for.
    if (pod === undefined)
      return isDraining && !holds
        ? NOTHING
        : create(PODS, podFor(kubeNode, releaseNamespace, drainImage), MANAGERS.drain);
    if (pod.metadata.deletionTimestamp === undefined)
      return pod.metadata.finalizers?.includes(FINALIZER) === true || isCordoned ? NOTHING : discard(pod);
    // Removing the evicted pod's finalizer lets `kubectl drain` finish. Wait until the ClusterNode has the condition
    // Drained, which is the only record of the drain once the pod is gone.
    return !isDraining || (!holds && findCondition(node, DRAINED) !== undefined) ? release(pod) : NOTHING;
  };
  const work = apart(
    ...clearOthers(node),
    inOrder(show(node, findings, wallMs), ...drainEvents(node, pod, drained), keepPod()),
  );
  return isDraining
    ? { work, isDrained: !holds, requeueAfterMs: holds ? WHILE_WAITING_MS : WHILE_DRAINED_MS }
    : { work };
}

function cordoned({ metadata: { name } }: ClusterNode): Finding {
  const message = `the Kubernetes Node is cordoned: guests come here only if no other node can take them; kubectl uncordon ${name} ends that`;
  return { type: CORDONED, status: "True", reason: "NodeCordoned", message };
}

function drainedOf(node: ClusterNode, view: DrainView): Finding {
  const { name } = node.metadata;
  const wait = waitOf(node, view);
  if (wait !== undefined) return { type: DRAINED, status: "False", ...wait };
  const message = `no guest runs here; the maintenance lasts until kubectl uncordon ${name}`;
  return { type: DRAINED, status: "True", reason: "Drained", message };
}

function waitOf(node: ClusterNode, view: DrainView): Pick<Finding, "reason" | "message"> | undefined {
  const { name, namespace = "" } = node.metadata;
  const objects = view.objectsOf(namespace);
  const remaining = remainingOn(name, objects, view.wallMs);
  const message = `the drain waits: ${remainingText(remaining)}`;
  if (remaining.some(({ isStuck }) => isStuck)) return { reason: "GuestsCannotLeave", message };
  if (remaining.length > 0) return { reason: "GuestsLeaving", message };
  // A completed drain must not go back to waiting for quorum: `kubectl drain` has returned, and the host may be down.
  if (objects.cluster === undefined || view.drained.has(name) || findCondition(node, DRAINED)?.status === "True")
    return undefined;
  const risk = quorumRisk(node, objects, view);
  if (risk !== undefined) return { reason: "QuorumAtRisk", message: `the drain waits: ${risk}` };
  const etcdRisk = whyEtcdNeeds(name, { ...objects, wallMs: view.wallMs }, view.drained);
  if (etcdRisk !== undefined) return { reason: "EtcdAtRisk", message: `the drain waits: ${etcdRisk}` };
  if (node.status?.state === "Online" && findCondition(node, "AgentReady")?.status === "True")
    return {
      reason: "MaintenancePending",
      message: `the drain waits for the agent of ${name} to begin the maintenance`,
    };
  return undefined;
}

/**
 * Why a drain must wait to preserve corosync's quorum, or undefined if it need not. A host that quorum can never spare,
 * as in a two-node cluster without a QDevice, does not wait: its drain would never finish.
 */
function quorumRisk(
  node: ClusterNode,
  { cluster, nodes }: DrainObjects,
  { drained, wallMs }: DrainView,
): string | undefined {
  const { quorum } = cluster?.status ?? {};
  const { quorate, expectedVotes = 0, neededVotes = 1 } = quorum ?? {};
  const isMember = findCondition(node, "Member")?.status === "True";
  const canSpare = expectedVotes - votesOf(node) >= neededVotes;
  return quorate === true && isMember && canSpare
    ? whyQuorumNeeds(node, { nodes, quorum, wallMs }, drained)
    : undefined;
}

function show(node: ClusterNode, findings: readonly Finding[], wallMs: number): Work {
  const conditions = conditionsOf(findings, node.status?.conditions, node.metadata.generation, rfc3339(wallMs));
  if (!ownStatusDiffers(node.status, { conditions }, [], [CORDONED, DRAINED])) return NOTHING;
  return applyStatus(CLUSTER_NODES, { metadata: identityOf(node), status: { conditions } }, MANAGERS.drain);
}

/** Emits a drain's progress as Events on the ClusterNode, and on the placeholder pod that `kubectl drain` waits for. */
function drainEvents(node: ClusterNode, pod: Pod | undefined, drained: Finding | undefined): Work[] {
  if (drained === undefined || drained.message === findCondition(node, DRAINED)?.message) return [];
  const { reason, message } = drained;
  const type = ["GuestsCannotLeave", "QuorumAtRisk", "EtcdAtRisk"].includes(reason) ? "Warning" : "Normal";
  return [node, ...(pod ? [pod] : [])].map((regarding) =>
    recordEvent(message, { regarding, type, reason, action: "Drain" }, { node: node.metadata.name }),
  );
}

function release({ metadata }: Pod): Work {
  const { finalizers = [], resourceVersion } = metadata;
  if (!finalizers.includes(FINALIZER)) return NOTHING;
  const change = { metadata: { resourceVersion, finalizers: finalizers.filter((one) => one !== FINALIZER) } };
  return patch(PODS, metadata, change, MANAGERS.drain);
}

/** Deletes the pod that makes a host's drain wait. Removes its finalizer first, or this would look like an eviction. */
function discard(pod: Pod | undefined): Work {
  if (pod === undefined) return NOTHING;
  return inOrder(release(pod), pod.metadata.deletionTimestamp === undefined ? remove(PODS, pod) : NOTHING);
}
