import { findCondition, findProblems, type Problem } from "../../crds/index.ts";
import { duration } from "../shared/age.ts";
import { type ClusterView, leaseOfNode, type Safeguard } from "../shared/cluster-view.ts";

/** Controllers that run have called a silent agent lost long before. */
const UNNOTICED_MS = 30_000;

export function problemsIn(view: ClusterView, safeguards: readonly Safeguard[]): Problem[] {
  const { cluster, nodes, guests, resources, groups, rules, jobs, nowMs } = view;
  return findProblems([cluster, ...nodes, ...guests, ...resources, ...groups, ...rules, ...jobs, ...safeguards], nowMs);
}

/**
 * A warning when nobody keeps the status true, as when the controllers went off with the hosts. It shows by agents that
 * are called ready, and are all silent.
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
