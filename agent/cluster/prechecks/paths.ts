/** Selects the hosts and addresses between which the network is probed before a corosync join. Pure. */
import { type ClusterNode, findCondition, isLeaving } from "../../../crds/index.ts";

/** One corosync link to probe: the addresses and UDP port between this host and one other host. */
export interface Path {
  readonly peer: string;
  /** The uid of the other host's ClusterNode. A received probe counts only if it is from this uid to `ownUid`. */
  readonly peerUid: string;
  readonly ownUid: string;
  readonly link: number;
  readonly port: number;
  readonly local: string;
  /** The other host's address, or undefined if it has none on this link yet. */
  readonly remote: string | undefined;
  /** Whether unanswered probes on this link block the host's join. If false, they only delay it by a few seconds. */
  readonly isNeeded: boolean;
  /** The other host's agent, which must answer the probes, is unreachable. */
  readonly isSilent: boolean;
}

/** Corosync's UDP port for link 0. Link n uses this port plus n. */
const FIRST_PORT = 5405;

/**
 * The corosync links to probe: between joining hosts and members or, in a new cluster, among all available hosts.
 * @param members the node names in the corosync.conf that the controllers published
 */
export function pathsOf(self: ClusterNode, nodes: readonly ClusterNode[], members: ReadonlySet<string>): Path[] {
  const isMember = ({ metadata }: ClusterNode) => members.has(metadata.name);
  const peers = nodes.filter((other) => {
    if (other.metadata.name === self.metadata.name || isLeaving(other)) return false;
    if (members.size > 0 && isMember(other) === isMember(self)) return false;
    return isMember(other) || (other.status?.corosync !== undefined && !isLost(other));
  });
  return peers.flatMap((other) =>
    (self.status?.links ?? []).flatMap(({ number, address }) => {
      if (address === undefined) return [];
      const remote = other.status?.links?.find((link) => link.number === number)?.address;
      // A new host that lacks an address or an agent must not block other hosts from joining.
      const isThere = isMember(other) || findCondition(other, "AgentReady")?.status === "True";
      return {
        peer: other.metadata.name,
        peerUid: other.metadata.uid ?? "",
        ownUid: self.metadata.uid ?? "",
        link: number,
        port: FIRST_PORT + number,
        local: address,
        remote,
        isNeeded: isThere && remote !== undefined,
        isSilent: isLost(other),
      };
    }),
  );
}

function isLost(node: ClusterNode): boolean {
  return findCondition(node, "AgentReady")?.reason === "AgentLost";
}
