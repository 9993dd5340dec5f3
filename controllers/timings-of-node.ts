/** Computes fencing delays per node, so that one host's long timeouts do not delay the fencing of others. Pure. */
import type { ClusterNode } from "../crds/index.ts";
import type { TimingsResult } from "./ha/step/index.ts";
import type { TimingsInput } from "./timings-in-force.ts";

/**
 * The fence timings of one node, from the published settings and its own reports only. Otherwise a single faulty or
 * compromised agent could delay the fencing of all hosts.
 * @param name the node, or undefined for the minimum timings common to all nodes
 */
export function timingsOfNode(
  derive: (input: TimingsInput) => TimingsResult,
  input: TimingsInput,
  name: string | undefined,
): TimingsResult {
  return derive({
    ...input,
    // A ClusterNode without `status.watchdog` may still run guests, so assume the slowest watchdog, Intel's iTCO.
    isWatchdogUnreported: input.nodes.some(({ metadata, status }) => metadata.name === name && !status?.watchdog),
    nodes: input.nodes.map((node) => (node.metadata.name === name ? node : withoutReportedTimings(node))),
  });
}

/** Whether the node's status has a watchdog or a corosync token timeout, which can lengthen its fencing delay. */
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
