/** Removes lost nodes from a cluster that is quorate only through its QDevice or an override. Pure. */
import { type CorosyncConfig, neededVotes, totalVotes } from "./corosync-config.ts";
import type { Desired, Observed, Step } from "./rollout-types.ts";

/**
 * Removes all absent voters and the QDevice in one change. Together, these could form a second quorum with
 * their former configuration, so a fence is not enough: each host must stay off.
 */
export function removeLostNodes(
  { qdevice: _, ...config }: CorosyncConfig,
  desired: Desired,
  { membership }: Observed,
): (Step & { readonly config?: CorosyncConfig }) | undefined {
  const staysOff = (name: string) => desired.nodes.find((each) => each.name === name)?.leaving?.staysOff;
  const lost = config.nodes
    .filter(({ name, nodeId, votes }) => !membership?.has(nodeId) && (votes > 0 || staysOff(name)))
    .map(({ name }) => name);
  const next = { ...config, nodes: config.nodes.filter(({ name }) => !lost.includes(name)) };
  if (lost.length === 0 || totalVotes(next) < neededVotes(next)) return undefined;
  const node = lost.find((name) => !staysOff(name));
  if (node === undefined)
    return { step: "Leave", reason: `the cluster continues without ${lost.join(", ")}`, config: next };
  const remedy = `bring it back, or, if it stays off, recover or delete its guests, and apply its ClusterNode with spec.detach: {confirm: ${node}}`;
  return { step: "Leave", node, reason: `the hosts have no majority without ${node}; ${remedy}` };
}
