import { findCondition, findProblems, type Problem } from "../../crds/index.ts";
import { duration } from "../shared/age.ts";
import { type ClusterView, leaseOfNode, type Safeguard } from "../shared/cluster-view.ts";

/**
 * The controllers mark an agent as not ready when it stops renewing its Lease. If they have not done so this long after
 * its last renewal, they are probably down.
 */
const UNNOTICED_MS = 30_000;

export function problemsIn(view: ClusterView, safeguards: readonly Safeguard[]): Problem[] {
  const { cluster, nodes, guests, resources, groups, rules, jobs, nowMs } = view;
  return findProblems([cluster, ...nodes, ...guests, ...resources, ...groups, ...rules, ...jobs, ...safeguards], nowMs);
}

/**
 * Returns a warning if no agent that is marked as ready still renews its Lease. The controllers are then probably down
 * too, so the objects' statuses are stale.
 */
export function outOfDate(view: ClusterView): string | undefined {
  const silences = view.nodes
    .filter((node) => findCondition(node, "AgentReady")?.status === "True")
    .flatMap(({ metadata }) => leaseOfNode(view, metadata.name)?.spec?.renewTime ?? [])
    .map((time) => view.nowMs - Date.parse(time));
  const silence = Math.min(...silences);
  if (silences.length === 0 || silence < UNNOTICED_MS) return undefined;
  return `the status is out of date: no agent has reported for ${duration(silence)}, and no controller has noticed; check the hosts, the controllers and your clock`;
}
