/** Which votes count in the proof that a node is gone, and of which total a majority is needed. Pure. */
import type { Cluster, ClusterNode } from "../crds/index.ts";

export interface VotesInForce {
  /** The votes of each declared node. A node that is in no configuration has none yet. */
  readonly byNode: Readonly<Record<string, number>>;
  /** The votes of the QDevice in the published configuration; 0 without one. */
  readonly qdevice: number;
  /** How many votes a QDevice may already have that is not in the status yet. */
  readonly qdeviceAtMost: number;
  /**
   * The least total of votes of which a majority is needed: the largest total, with the QDevice, of any configuration
   * that a host may still run.
   */
  readonly leastTotal: number;
}

/**
 * Published votes count, not declared ones: no corosync counts a ClusterNode whose host never joined. While votes
 * change, a host may still run the previous configuration, so the larger total counts.
 */
export function votesInForce(cluster: Cluster, nodes: readonly ClusterNode[]): VotesInForce {
  const { config, qdevice } = cluster.status ?? {};
  const published = config?.version !== undefined;
  const byNode = Object.fromEntries(nodes.map((node) => [node.metadata.name, votesOf(node, published)]));
  const voters = Object.values(byNode).filter((votes) => votes > 0).length;
  const given = qdevice?.votes ?? 0;
  return {
    byNode,
    qdevice: given,
    qdeviceAtMost: Math.max(given, wantedOfQDevice(cluster, voters)),
    leastTotal: mostVotesPublished(cluster.status ?? {}),
  };
}

/**
 * The membership controller writes `votes` only for nodes in the configuration. Before it has written any, the declared
 * votes count. A higher total is the safe side.
 */
function votesOf({ spec, status }: ClusterNode, published: boolean): number {
  if (status?.votes !== undefined) return status.votes;
  return published || status?.observedGeneration !== undefined ? 0 : spec.votes;
}

/** The noted total. An earlier version noted only that of the newest configuration. */
export function mostVotesPublished({ config, quorum }: NonNullable<Cluster["status"]>): number {
  return config?.expectedVotes ?? quorum?.expectedVotes ?? 0;
}

/** LMS gives one less than there are voters, FFSplit one. */
function wantedOfQDevice({ spec: { qdevice } }: Cluster, voters: number): number {
  if (qdevice === undefined) return 0;
  return qdevice.algorithm === "FFSplit" ? 1 : Math.max(1, voters - 1);
}
