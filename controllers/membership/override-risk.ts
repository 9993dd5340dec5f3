/**
 * Which hosts may still run a quorum override. A host that is cut off does not learn of its end, and stays quorate
 * alone. Pure.
 */
import type { ClusterNode, ConfigStatus, OverrideRisk } from "../../crds/index.ts";
import type { Published } from "./rollout-types.ts";

/**
 * Lists every node from the moment when an override is published: a host may load it and be cut off before it reports
 * anything. A node leaves the list when it reports a later version. It stays off the list when its corosync stops and
 * it reports no version.
 * @param before the Cluster's `status.config`
 */
export function overrideRisk(
  before: ConfigStatus | undefined,
  published: Published | undefined,
  nodes: readonly ClusterNode[],
): OverrideRisk | undefined {
  const known = before?.overrideRisk;
  if (published === undefined) return known;
  const version = Math.max(known?.version ?? 0, newestAtRisk(before, published));
  const all = published.config.nodes.map(({ name }) => name);
  const listed = version > (known?.version ?? 0) ? all : (known?.nodeNames ?? []);
  const reported = new Map(nodes.map(({ metadata, status }) => [metadata.name, status?.corosync?.configVersion ?? 0]));
  const nodeNames = listed.filter((name) => all.includes(name) && (reported.get(name) ?? 0) <= version);
  return { version, ...(nodeNames.length === 0 ? {} : { nodeNames }) };
}

/**
 * Any version that this status has not seen may have been an override: the store was restored, the Cluster was
 * recreated, a write of the status was lost, or an earlier release wrote the status without this record.
 */
function newestAtRisk(before: ConfigStatus | undefined, { version, config }: Published): number {
  if (config.expectedVotes !== undefined) return version;
  const seen = before?.overrideRisk === undefined ? 0 : (before.version ?? 0);
  return version > seen + 1 ? version - 1 : 0;
}
