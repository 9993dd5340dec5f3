/**
 * Reconnects hosts that have lost quorum because addresses changed. Pure.
 *
 * The step adds a temporary link with the new addresses, and the ordinary rollout finishes the move. It needs no quorum:
 * nodes and votes stay the same, so its effect is that of a repaired cable. See `reconnect.pml`.
 */
import { addressFamily } from "./addresses.ts";
import { type ConfigNode, type CorosyncConfig, hasHalfOfVotes, normalize } from "./corosync-config.ts";
import { spareLink, withLink } from "./rollout-changes.ts";
import type { Decision, Desired, DesiredLink, Observed, Published, Step } from "./rollout-types.ts";

export function reconnect(published: Published, desired: Desired, observed: Observed): Decision | undefined {
  const { config, version, admitted, formed } = published;
  // The host's Lease is irrelevant here: after a boot or a fence, an agent acquires it only with quorum.
  const isCutOff = ({ name, nodeId }: ConfigNode) =>
    admitted.includes(name) && observed.nodes.get(name)?.lacksQuorum && !observed.membership?.has(nodeId);
  if (!formed || desired.override !== undefined || !config.nodes.some(isCutOff) || !isCurrent(published, observed))
    return undefined;
  const link = desired.links
    .flatMap((each) => completed(each, config) ?? [])
    .find((each) => isNew(each, config, observed));
  if (link === undefined) return undefined;
  // If all eight links are in use, the addresses change in place, for which the agents restart corosync.
  const number = spareLink(config) ?? link.number;
  return {
    step: "MoveLink",
    reason: `link ${link.number} moves to other addresses; link ${number} reconnects the hosts without quorum`,
    publish: { version: version + 1, config: normalize(withLink(config, link, number)), admitted, formed },
  };
}

/** Explains a lack of quorum, by a changed address or a missing ClusterNode if there is one. */
export function waitForQuorum({ nodes }: CorosyncConfig, observed: Observed): Step {
  const [changed] = nodes.flatMap(({ name, addresses }) => {
    const present = observed.nodes.get(name)?.addresses;
    if (present === undefined || addresses.some(({ address }) => present.includes(address))) return [];
    const missing = new Set(addresses.map(({ address }) => address));
    return `${name} does not have ${[...missing].join(" or ")}; if its address has changed, update spec.links (docs/how-to/addresses.md)`;
  });
  const [undeclared] = nodes.flatMap(({ name, votes }) =>
    votes > 0 && !observed.nodes.has(name)
      ? `the vote of node ${name} does not count; if its host runs, apply its ClusterNode`
      : [],
  );
  const remedy = changed ?? undeclared ?? "bring nodes back";
  return { step: "WaitForQuorum", reason: `only addresses change without quorum; ${remedy}` };
}

/**
 * Whether enough hosts have processed the published version. A member that missed the new link would be out of the
 * returning host's reach. Without quorum, a restored ConfigMap could overtake the hosts' version with outdated votes.
 */
function isCurrent({ config, version }: Published, { nodes, membership }: Observed): boolean {
  // A restore can give two files the same version, so compare the links too.
  const runs = ({ name, addresses }: ConfigNode) =>
    nodes.get(name)?.version === version &&
    addresses.every(({ link, address }) => nodes.get(name)?.links?.get(link) === address);
  const refuses = ({ name }: ConfigNode) => {
    const node = nodes.get(name);
    return node?.loadProblem?.version === version && node.version < version;
  };
  if (membership === undefined) return hasHalfOfVotes(config, (node) => runs(node) || refuses(node));
  return config.nodes.every((node) => !membership.has(node.nodeId) || (runs(node) && nodes.get(node.name)?.alive));
}

/**
 * Corosync needs an address for every node on a link. A node whose new one is unknown, as when its host is off, keeps
 * an old one. Undefined if that is taken, or of another IP version.
 */
function completed(link: DesiredLink, { nodes }: CorosyncConfig): DesiredLink | undefined {
  const addresses = new Map(link.addresses);
  for (const node of nodes.filter(({ name }) => !addresses.has(name))) {
    const old = node.addresses.find(({ address }) =>
      [...addresses.values()].every(
        (other) => other.address !== address && addressFamily(other.address) === addressFamily(address),
      ),
    );
    if (old === undefined) return undefined;
    addresses.set(node.name, { address: old.address });
  }
  return { ...link, addresses };
}

/** Whether `link` could connect hosts that no configured link does. Only addresses that the hosts report count. */
function isNew(link: DesiredLink, config: CorosyncConfig, observed: Observed): boolean {
  const wanted = ({ name }: ConfigNode) => link.addresses.get(name)?.address ?? "";
  const present = config.nodes.filter((node) => observed.nodes.get(node.name)?.addresses?.includes(wanted(node)));
  const isOn = (number: number, node: ConfigNode) =>
    node.addresses.some((each) => each.link === number && each.address === wanted(node));
  return present.length > 1 && !config.links.some(({ number }) => present.every((node) => isOn(number, node)));
}
