/** The timings by which one node is fenced, so that no host can slow the fences of the others. Pure. */
import type { ClusterNode } from "../crds/index.ts";
import type { TimingsResult } from "./ha/step/index.ts";
import type { TimingsInput } from "./timings-in-force.ts";

/**
 * A host's report of its own corosync and watchdog counts only for its own fence. Together with everything that was
 * published, it decides how long that host may live on. It never makes the fence of another host wait longer. Otherwise
 * a single broken or stolen agent could keep all hosts from being fenced.
 * @param derive derives the timings from the given objects
 * @param name of the node; undefined: the least timings of any node
 */
export function timingsOfNode(
  derive: (input: TimingsInput) => TimingsResult,
  input: TimingsInput,
  name: string | undefined,
): TimingsResult {
  return derive({
    ...input,
    // A status can be lost while its host runs guests: the object is recreated, or etcd is restored.
    isWatchdogUnreported: input.nodes.some(({ metadata, status }) => metadata.name === name && !status?.watchdog),
    nodes: input.nodes.map((node) => (node.metadata.name === name ? node : withoutReportedTimings(node))),
  });
}

/** Whether its reports could change its own timings. */
function reportsTimings({ status }: ClusterNode): boolean {
  return status?.watchdog !== undefined || status?.corosync?.tokenMilliseconds !== undefined;
}

function withoutReportedTimings(node: ClusterNode): ClusterNode {
  if (node.status === undefined || !reportsTimings(node)) return node;
  const { watchdog: _watchdog, corosync, ...status } = node.status;
  if (corosync === undefined) return { ...node, status };
  const { tokenMilliseconds: _token, consensusMilliseconds: _consensus, ...rest } = corosync;
  return { ...node, status: { ...status, corosync: rest } };
}
