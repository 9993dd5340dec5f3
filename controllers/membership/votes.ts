/** Computes the largest vote total of any corosync.conf that a host may still run. Pure. */
import type { Cluster, ClusterNode } from "../../crds/index.ts";
import { mostVotesPublished } from "../votes-in-force.ts";
import { totalVotes } from "./corosync-config.ts";
import type { Published } from "./rollout-types.ts";

/**
 * The largest vote total, including the QDevice's votes, of any corosync.conf that a node may still run. While the
 * ConfigMap is unreadable, the value in the Cluster's status is kept. Undefined before the first corosync.conf.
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
