/** The Kubernetes events for a cluster that loses or regains its quorum. Pure. */
import type { Cluster, ClusterNode, ClusterStatus } from "../../crds/index.ts";

/** `Silent`: no agent reports a membership, and no host's last status shows a loss of quorum. */
export type QuorumState = "Quorate" | "Lost" | "Silent";

export interface QuorumEvent {
  readonly type: "Normal" | "Warning";
  readonly reason: "Quorate" | "QuorumLost" | "QuorumUnknown";
  readonly note: string;
}

/**
 * Derives the quorum state from the condition `Quorate`. If no agent renews its Lease, the ClusterNodes' last corosync
 * status decides, because with `spec.ha.isolation: Reset` agents stop renewing when they lose quorum.
 * @returns undefined before the cluster is formed, or while only a minority reports
 */
export function quorumState(status: ClusterStatus | undefined, nodes: readonly ClusterNode[]): QuorumState | undefined {
  switch (conditionOf(status)?.reason) {
    case "Quorate":
      return "Quorate";
    case "NotQuorate":
      return "Lost";
    case "NoReports":
      return withoutQuorum(nodes).length > 0 ? "Lost" : "Silent";
    default:
      return undefined;
  }
}

/** The quorum state last reported for a cluster, kept to avoid duplicate events. */
export interface LastQuorumEvent {
  /** The uid of the Cluster object. */
  readonly uid: string | undefined;
  readonly standing: QuorumState | undefined;
}

/**
 * Returns the event to emit if the quorum state has changed.
 * @param lastEvent the last reported state; if undefined, as after a restart, the Cluster's stored condition is used
 * @param status the Cluster's current status
 */
export function quorumTransition(
  lastEvent: LastQuorumEvent | undefined,
  cluster: Cluster,
  status: ClusterStatus | undefined,
  nodes: readonly ClusterNode[],
): { readonly told: LastQuorumEvent; readonly news?: QuorumEvent } {
  const { uid } = cluster.metadata;
  const before =
    lastEvent !== undefined && lastEvent.uid === uid ? lastEvent.standing : quorumState(cluster.status, nodes);
  const after = next(before, quorumState(status, nodes));
  const news = after === before ? undefined : quorumEvents(before, after, conditionOf(status)?.message ?? "", nodes);
  return { told: { uid, standing: after }, ...(news === undefined ? {} : { news }) };
}

/** The quorum state to report. Nothing is reported before the first quorum, and agents going silent ends no loss. */
function next(before: QuorumState | undefined, now: QuorumState | undefined): QuorumState | undefined {
  if (now === undefined || (before === undefined && now !== "Quorate")) return before;
  return before === "Lost" && now === "Silent" ? before : now;
}

function quorumEvents(
  before: QuorumState | undefined,
  after: QuorumState | undefined,
  message: string,
  nodes: readonly ClusterNode[],
): QuorumEvent | undefined {
  if (before === undefined) return undefined;
  if (after === "Quorate")
    return { type: "Normal", reason: "Quorate", note: `the cluster is quorate again: ${message}` };
  if (after === "Lost") {
    const names = withoutQuorum(nodes);
    const hosts = names.length === 0 ? "" : ` (corosync of ${names.join(", ")} last reported no quorum)`;
    const note = `the cluster has lost its quorum${hosts}: ${message}. Guests keep running where their host reaches the API server (not with spec.ha.isolation: Reset), and nothing is started or recovered before a majority is back`;
    return { type: "Warning", reason: "QuorumLost", note };
  }
  const note =
    "whether the cluster is quorate is not known any more: no agent reports. Agents are silent that do not run or do not reach the API server, " +
    "and with spec.ha.isolation: Reset also those without quorum; check the agents, and corosync-quorumtool -s on a host";
  return { type: "Warning", reason: "QuorumUnknown", note };
}

function conditionOf(status: ClusterStatus | undefined): { reason: string; message: string } | undefined {
  return status?.conditions?.find(({ type }) => type === "Quorate");
}

function withoutQuorum(nodes: readonly ClusterNode[]): string[] {
  return nodes
    .filter(({ status }) => status?.corosync?.running === true && status.corosync.quorate === false)
    .map(({ metadata }) => metadata.name)
    .sort();
}
