/** Computes the status of this host's corosync links. Pure. */
import type { ClusterNodeStatus, Finding, NodeLinkAddress } from "../../../crds/index.ts";
import type { CorosyncStatus, LinkStatus } from "../../cluster/corosync/index.ts";

export interface LinkFacts {
  readonly corosync: CorosyncStatus | undefined;
  /** The names of nodes by id. A node without a name is shown by its id. */
  readonly names?: ReadonlyMap<number, string>;
  /** Addresses of the host, with or without prefix length. */
  readonly addresses: readonly { readonly address: string }[];
  /** The host's name, and the address that it should have on each link. */
  readonly assigned?: { readonly name: string; readonly links: readonly NodeLinkAddress[] };
  /** The corosync links that the Cluster marks as optional. Their failure leaves LinksHealthy true. */
  readonly optionalLinks?: ReadonlySet<number>;
}

/** A host whose round-trip time on a corosync link exceeds this is reported as slow in `status.linkStatus`. */
const SLOW_MS = 3;

export function linkStatus(corosync: CorosyncStatus | undefined): NonNullable<ClusterNodeStatus["linkStatus"]> {
  return (corosync?.running?.links ?? []).map((link) => {
    const slow = link.peers.flatMap(({ nodeId, connected, latencyMicroseconds = 0 }) => {
      // Round the latency, so that ClusterNode.status does not change with every ping.
      const milliseconds = Math.round(latencyMicroseconds / 1000);
      return connected && milliseconds > SLOW_MS ? [{ nodeId, milliseconds }] : [];
    });
    return {
      number: link.number,
      ...(link.address === undefined ? {} : { address: link.address }),
      peersUp: link.peers.filter((peer) => peer.connected).length,
      peersTotal: link.peers.length,
      unreachedNodeIds: link.peers.filter((peer) => !peer.connected).map((peer) => peer.nodeId),
      ...(slow.length === 0 ? {} : { slowPeers: slow }),
    };
  });
}

/** The links that reach every member, out of all links, such as `2/2`. Undefined if corosync reports none. */
export function linksUp({ corosync }: LinkFacts): string | undefined {
  const links = corosync?.running?.links ?? [];
  return links.length === 0
    ? undefined
    : `${links.length - missedPeers(links, corosync?.quorum).length}/${links.length}`;
}

export function linksHealthy(facts: LinkFacts): Finding {
  const type = "LinksHealthy";
  const { corosync, names, optionalLinks } = facts;
  const links = corosync?.running?.links ?? [];
  const absent = absentAddresses(facts);
  if (absent.length > 0) {
    const message = `${absent.join("; ")}: the address or the interface is gone, or its cable is out; corosync uses the link again by itself when the address is back. If it has changed, see docs/how-to/addresses.md`;
    return { type, status: "False", reason: "AddressMissing", message: message.slice(0, 1000) };
  }
  // Having no links is healthy in a one-host cluster, because corosync lists only links to other hosts.
  if (links.length === 0 && corosync?.running?.configuredNodes.length !== 1)
    return {
      type,
      status: "False",
      reason: "NoLinks",
      message: "corosync does not run, or reports no link to its peers",
    };
  const missed = missedPeers(links, corosync?.quorum);
  const wrong = missed.filter(({ link }) => !optionalLinks?.has(link));
  if (wrong.length > 0) {
    const message = `${wrong.length} of ${links.length} links do not reach every member: ${describeMissed(wrong, names)}`;
    return { type, status: "False", reason: "PeersDown", message };
  }
  if (missed.length > 0) {
    const message = `links that may be down do not reach every member: ${describeMissed(missed, names)}`;
    return { type, status: "True", reason: "OptionalLinkDown", message };
  }
  return { type, status: "True", reason: "AllPeersUp", message: "every link reaches every member" };
}

/** A message for each missing link address, such as `n2 does not have 10.6.0.2, its address on link 0`. */
function absentAddresses({ assigned, addresses, optionalLinks }: LinkFacts): string[] {
  const present = new Set(addresses.map(({ address }) => address.split("/", 1)[0]));
  return (assigned?.links ?? []).flatMap(({ number, address }) =>
    address === undefined || present.has(address) || optionalLinks?.has(number)
      ? []
      : [`${assigned?.name} does not have ${address}, its address on link ${number}`],
  );
}

interface MissedPeers {
  readonly link: number;
  readonly nodeIds: readonly number[];
}

/**
 * The hosts that each corosync link does not reach. With quorum, a host outside the membership counts as down, and is
 * left out. Without quorum, this host's own links may be at fault, so all unreached hosts are listed.
 */
function missedPeers(links: readonly LinkStatus[], quorum: CorosyncStatus["quorum"] | undefined): MissedPeers[] {
  const members =
    quorum?.state === "Running" && quorum.quorate ? new Set(quorum.members.map(({ nodeId }) => nodeId)) : undefined;
  return links.flatMap(({ number, peers }) => {
    const missed = peers.filter(({ nodeId, connected }) => !connected && members?.has(nodeId) !== false);
    return missed.length === 0 ? [] : [{ link: number, nodeIds: missed.map(({ nodeId }) => nodeId) }];
  });
}

/** Formats the unreached peers, such as `n3 not by link 0, 1; n4 not by link 1`. */
function describeMissed(missed: readonly MissedPeers[], names: ReadonlyMap<number, string> | undefined): string {
  const links = new Map<number, number[]>();
  for (const { link, nodeIds } of missed) for (const id of nodeIds) links.set(id, [...(links.get(id) ?? []), link]);
  return [...links]
    .sort(([a], [b]) => a - b)
    .map(([id, by]) => `${names?.get(id) ?? `node ${id}`} not by link ${by.join(", ")}`)
    .join("; ")
    .slice(0, 1000);
}
