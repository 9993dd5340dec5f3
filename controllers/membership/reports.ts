/** Determines the cluster's corosync membership from the agents' reports, weighted by their nodes' votes. Pure. */
import type { NodeMembership } from "../../crds/index.ts";
import { neededVotes, presentVotes, totalVotes, type VotingConfig } from "./corosync-config.ts";

export interface Agreement {
  readonly ringId: string;
  readonly members: ReadonlySet<number>;
  /** Corosync on the reporting nodes considers this membership quorate. */
  readonly quorate: boolean;
  /** The reporting nodes have a majority of the votes, so no other quorate membership can exist. */
  readonly byMajority: boolean;
  readonly reporters: number;
}

/**
 * Picks the corosync membership whose reporting nodes hold the most votes, preferring a quorate one.
 * @param reports the membership that each live agent sees, by node id
 */
export function agree(reports: ReadonlyMap<number, NodeMembership>, config: VotingConfig): Agreement | undefined {
  const votesOf = (id: number) => config.nodes.find(({ nodeId }) => nodeId === id)?.votes ?? 0;
  const groups = new Map<string, { report: NodeMembership; votes: number; reporters: number }>();
  for (const report of reports.values()) {
    // Group by member list as well as ring id: during a membership change, a node's list may not match its ring id.
    const key = JSON.stringify([report.ringId, report.quorate, [...report.members].sort((a, b) => a - b)]);
    const group = groups.get(key) ?? { report, votes: 0, reporters: 0 };
    groups.set(key, { report, votes: group.votes + votesOf(report.nodeId), reporters: group.reporters + 1 });
  }
  const [best] = [...groups.values()].sort(
    (a, b) =>
      Number(b.report.quorate) - Number(a.report.quorate) ||
      b.votes - a.votes ||
      b.reporters - a.reporters ||
      (a.report.ringId < b.report.ringId ? 1 : -1),
  );
  if (best === undefined) return undefined;
  const { ringId, quorate, members } = best.report;
  // Add the QDevice's votes only to a quorate corosync partition, because a QDevice votes for just one partition.
  const votes = best.votes + (quorate ? (config.qdevice?.votes ?? 0) : 0);
  return {
    ringId,
    quorate,
    members: new Set(members),
    byMajority: votes >= neededVotes(config),
    reporters: best.reporters,
  };
}

export interface Votes {
  readonly expected: number;
  readonly total: number;
  readonly needed: number;
}

/** Counts the votes of a corosync membership, including the QDevice's if `deviceVotes` is set. */
export function countVotes(config: VotingConfig, members: ReadonlySet<number>, deviceVotes: boolean): Votes {
  const present = presentVotes(config, ({ nodeId }) => members.has(nodeId));
  return {
    expected: config.expectedVotes ?? totalVotes(config),
    total: present + (deviceVotes ? (config.qdevice?.votes ?? 0) : 0),
    needed: neededVotes(config),
  };
}
