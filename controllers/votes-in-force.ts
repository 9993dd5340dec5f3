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

/** A node's published votes. Before anything is published, its declared votes count, since a higher total is safer. */
function votesOf({ spec, status }: ClusterNode, published: boolean): number {
  if (status?.votes !== undefined) return status.votes;
  return published || status?.observedGeneration !== undefined ? 0 : spec.votes;
}

/** The highest vote total that a host may still use. Earlier releases recorded only the newest configuration's. */
export function mostVotesPublished({ config, quorum }: NonNullable<Cluster["status"]>): number {
  return config?.expectedVotes ?? quorum?.expectedVotes ?? 0;
}

/** The QDevice's votes under the spec: 1 with FFSplit, and the number of voting nodes minus 1 with LMS. */
function wantedOfQDevice({ spec: { qdevice } }: Cluster, voters: number): number {
  if (qdevice === undefined) return 0;
  return qdevice.algorithm === "FFSplit" ? 1 : Math.max(1, voters - 1);
}
