/** Derives `Cluster.status.timings`, the delays that fencing relies on, from the cluster's settings. Pure. */
import type { Cluster, ClusterNode } from "../../crds/index.ts";
import { corosyncDelay } from "../ha/step/index.ts";
import { runningDelay, slowestPublished, timingsInForce } from "../timings-in-force.ts";
import type { TimingsVerdict } from "./cluster-status.ts";
import type { Published } from "./rollout-types.ts";

export function judgeTimings(
  cluster: Cluster,
  nodes: readonly ClusterNode[],
  published: Published | undefined,
): TimingsVerdict {
  const publishedMilliseconds = publishedDelay(cluster, nodes, published);
  const slowest = publishedMilliseconds === undefined ? {} : { publishedMilliseconds };
  const result = timingsInForce({ cluster, nodes, publishedMilliseconds });
  if (!result.ok) return { problem: result.message, ...slowest };
  const { leaseRenewal: _renewal, reportFreshness: _freshness, ...shown } = result.timings;
  const timings = Object.fromEntries(
    Object.entries(shown).map(([name, { milliseconds, because }]) => [
      name,
      { milliseconds, derivation: because.slice(0, 1024) },
    ]),
  );
  return { timings, ...slowest };
}

/**
 * The longest time in ms that corosync may need to form a new membership. Until every node runs the newest
 * corosync.conf, the timeouts of earlier versions count too, because a cut-off host may still use them.
 */
function publishedDelay(
  cluster: Cluster,
  nodes: readonly ClusterNode[],
  published: Published | undefined,
): number | undefined {
  const before = slowestPublished(cluster, nodes);
  if (published === undefined) return before;
  const { config, version } = published;
  const { tokenMilliseconds, tokenCoefficientMilliseconds: coefficientMilliseconds } = config;
  const newest = corosyncDelay({ nodes: config.nodes.length, tokenMilliseconds, coefficientMilliseconds });
  const runsNewest = (name: string) => {
    const node = nodes.find(({ metadata }) => metadata.name === name);
    const { running, configVersion } = node?.status?.corosync ?? {};
    return node !== undefined && running === true && configVersion === version && runningDelay(node) !== undefined;
  };
  return config.nodes.every(({ name }) => runsNewest(name)) ? newest : Math.max(newest, before ?? 0);
}
