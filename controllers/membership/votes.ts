/** Computes the largest vote total of any corosync.conf that a host may still run. Pure. */
import type { Cluster, ClusterNode } from "../../crds/index.ts";
import { mostVotesPublished } from "../votes-in-force.ts";
import { totalVotes } from "./corosync-config.ts";
import type { Published } from "./rollout-types.ts";

/**
 * The total of corosync votes, including the QDevice's, of which a majority is needed. Until all nodes run the newest
 * corosync.conf, an earlier version's total applies if it is larger. Without a readable corosync.conf (`published`),
 * returns the total last recorded in the Cluster's status, if any.
 */
export function publishedVotes(
  cluster: Cluster,
  nodes: readonly ClusterNode[],
  published: Published | undefined,
): number | undefined {
  if (published === undefined) return cluster.status?.config?.expectedVotes;
  const { config, version } = published;
  const newest = totalVotes(config);
  const runsNewest = (name: string) => {
    const { running, configVersion } = nodes.find(({ metadata }) => metadata.name === name)?.status?.corosync ?? {};
    return running === true && configVersion === version;
  };
  if (config.nodes.every(({ name }) => runsNewest(name))) return newest;
  return Math.max(newest, mostVotesPublished(cluster.status ?? {}));
}
