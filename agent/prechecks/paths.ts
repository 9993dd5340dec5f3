/** Which hosts test the network between them, and by which addresses. Pure. */
import { type ClusterNode, findCondition, isLeaving } from "../../crds/index.ts";

/** One link between this host and another one. */
export interface Path {
  readonly peer: string;
  /** Uids of the ClusterNodes of both hosts. Each packet carries them, so that it counts for nobody else. */
  readonly peerUid: string;
  readonly ownUid: string;
  readonly link: number;
  readonly port: number;
  readonly local: string;
  /** Undefined: the other host has no address on the link yet. */
  readonly remote: string | undefined;
  /** This host cannot join while the path does not work. Any path is waited for at first. */
  readonly isNeeded: boolean;
  /** Nobody hears the agent of the other host, which would have to answer. */
  readonly isSilent: boolean;
}

/** Of link 0. Each further link has the next one. */
const FIRST_PORT = 5405;

/**
 * A host that is to join tests its links with the members, and they with it. Before there are members, all hosts that
 * are there test them with each other.
 * @param members names of the nodes in the published configuration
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
      // A new host that cannot join itself, for want of an address or an agent, keeps nobody else from it.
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
