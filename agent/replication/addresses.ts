/** Which addresses of a node carry copies. Pure. */
import type { Cluster, ClusterNode } from "../../crds/index.ts";
import { isInNetwork } from "../../lib/networks.ts";

/**
 * The addresses at which to reach a node, the best first. Without a network these are its links, with the one that
 * carries corosync's traffic last:
 * a full link can cost corosync its token. An optional link may be slow, so it is used only when no other works.
 * @param network a CIDR. Nothing outside of it is used then
 */
export function transferAddresses(
  node: ClusterNode | undefined,
  cluster: Cluster | undefined,
  network?: string,
): string[] {
  if (network !== undefined) {
    const own = (node?.status?.addresses ?? []).map(({ address }) => address.split("/")[0] ?? "");
    return own.filter((address) => isInNetwork(address, network));
  }
  const links = (cluster?.spec.links ?? [])
    .map(({ number, priority = 1, optional = false }, index) => ({ number: number ?? index, priority, optional }))
    .sort((a, b) => b.priority - a.priority || a.number - b.number);
  return [...links.slice(1), ...links.slice(0, 1)]
    .sort((a, b) => Number(a.optional) - Number(b.optional))
    .flatMap(({ number }) => node?.status?.links?.find((link) => link.number === number)?.address ?? []);
}

/** The link that this address of a node is on, with its number. Undefined: it is in another network. */
export function linkOf(
  address: string,
  nodes: readonly ClusterNode[],
  cluster: Cluster | undefined,
): Cluster["spec"]["links"][number] | undefined {
  const used = nodes.flatMap(({ status }) => status?.links ?? []).find((link) => link.address === address);
  return cluster?.spec.links
    .map((link, index) => ({ number: index, ...link }))
    .find(({ number, network }) => number === used?.number || (network !== undefined && isInNetwork(address, network)));
}
