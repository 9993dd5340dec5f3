import type { Tuning } from "../../corosync/conf/index.ts";
import type { ClusterStatus } from "../../crds/index.ts";

/**
 * The content of a corosync configuration without its version. Changes are planned, compared and reverted as such
 * contents. It is kept as JSON beside the rendered text, so everything in it is plain data.
 */
export interface CorosyncConfig {
  readonly clusterName: string;
  readonly cipher: "aes256" | "aes192" | "aes128";
  readonly hash: "sha256" | "sha384" | "sha512";
  readonly tokenMilliseconds: number;
  /** Added to the token for every node beyond two. */
  readonly tokenCoefficientMilliseconds: number;
  /** Real-time scheduling of corosync; off only on hosts that have no budget for it. */
  readonly realtime: boolean;
  /** What a cluster that was taken over has kept of its own settings. */
  readonly tuning?: Tuning;
  /** In order of their number. */
  readonly links: readonly ConfigLink[];
  /** In order of their id. */
  readonly nodes: readonly ConfigNode[];
  readonly qdevice?: ConfigQDevice;
  /** The quorum override: the votes to expect instead of the sum of all. */
  readonly expectedVotes?: number;
  /**
   * In order of their id. Corosync does not read this: it is kept on the hosts, so that it is not lost with the
   * objects.
   */
  readonly formerNodes?: readonly FormerNode[];
}

/** A node that left. No other node gets its id. */
export interface FormerNode {
  readonly name: string;
  readonly nodeId: number;
}

export interface ConfigLink {
  readonly number: number;
  readonly priority: number;
}

export interface ConfigNode {
  readonly name: string;
  readonly nodeId: number;
  readonly votes: number;
  /** In order of the link's number. */
  readonly addresses: readonly ConfigAddress[];
}

export interface ConfigAddress {
  readonly link: number;
  /** An IP address, never a name: the meaning of a name could change under a running cluster. */
  readonly address: string;
  /** The name it was resolved from. */
  readonly hostName?: string;
}

export interface ConfigQDevice {
  readonly host: string;
  readonly port: number;
  readonly algorithm: "ffsplit" | "lms";
  /** `lowest`, `highest` or a node id. */
  readonly tieBreaker: string;
  readonly votes: number;
}

/** Whether corosync would do the same with both. */
export function sameConfig(a: CorosyncConfig, b: CorosyncConfig): boolean {
  const [one, other] = [a, b].map((config) => normalize({ ...config, formerNodes: [] }));
  return JSON.stringify(one) === JSON.stringify(other);
}

/** The configuration `next`, which remembers the nodes that are in `now` and not in itself. */
export function successor(now: CorosyncConfig, next: CorosyncConfig): CorosyncConfig {
  const known = [...(now.formerNodes ?? []), ...(next.formerNodes ?? []), ...now.nodes];
  return normalize({ ...next, formerNodes: without(next.nodes, known) });
}

/**
 * All nodes that left, as the published configuration and the status of the Cluster name them. Each of the two may have
 * been lost, or may come from a backup.
 */
export function formerNodesOf(status: ClusterStatus | undefined, config: CorosyncConfig | undefined): FormerNode[] {
  const known = [...(status?.config?.formerNodes ?? []), ...(config?.formerNodes ?? [])];
  return without(config?.nodes ?? [], known).sort((a, b) => a.nodeId - b.nodeId);
}

/** Of the known nodes each id once, with its last name, if no present node has it. */
function without(present: readonly FormerNode[], known: readonly FormerNode[]): FormerNode[] {
  const former = new Map(known.map(({ name, nodeId }) => [nodeId, { name, nodeId }]));
  for (const { nodeId } of present) former.delete(nodeId);
  return [...former.values()];
}

/** The same content in one order of keys and list items. */
export function normalize(config: CorosyncConfig): CorosyncConfig {
  const { tuning, qdevice, expectedVotes, formerNodes = [] } = config;
  return {
    clusterName: config.clusterName,
    cipher: config.cipher,
    hash: config.hash,
    tokenMilliseconds: config.tokenMilliseconds,
    tokenCoefficientMilliseconds: config.tokenCoefficientMilliseconds,
    realtime: config.realtime,
    ...(tuning === undefined ? {} : { tuning }),
    links: config.links.map(({ number, priority }) => ({ number, priority })).sort((a, b) => a.number - b.number),
    nodes: config.nodes
      .map(({ name, nodeId, votes, addresses }) => ({
        name,
        nodeId,
        votes,
        addresses: addresses
          .map(({ link, address, hostName }) => ({ link, address, ...(hostName === undefined ? {} : { hostName }) }))
          .sort((a, b) => a.link - b.link),
      }))
      .sort((a, b) => a.nodeId - b.nodeId),
    ...(qdevice === undefined
      ? {}
      : {
          qdevice: {
            host: qdevice.host,
            port: qdevice.port,
            algorithm: qdevice.algorithm,
            tieBreaker: qdevice.tieBreaker,
            votes: qdevice.votes,
          },
        }),
    ...(expectedVotes === undefined ? {} : { expectedVotes }),
    ...(formerNodes.length === 0
      ? {}
      : {
          formerNodes: formerNodes.map(({ name, nodeId }) => ({ name, nodeId })).sort((a, b) => a.nodeId - b.nodeId),
        }),
  };
}

/** The votes in a configuration. */
export type VotingConfig = Pick<CorosyncConfig, "nodes" | "qdevice" | "expectedVotes">;

/** Votes of all nodes and of the QDevice. */
export function totalVotes(config: VotingConfig): number {
  return config.nodes.reduce((sum, node) => sum + node.votes, config.qdevice?.votes ?? 0);
}

/** A majority of the votes to expect. */
export function neededVotes(config: VotingConfig): number {
  return Math.floor((config.expectedVotes ?? totalVotes(config)) / 2) + 1;
}

/** Votes of the nodes that are there, without the QDevice. */
export function presentVotes(config: VotingConfig, present: (node: ConfigNode) => boolean): number {
  return config.nodes.reduce((sum, node) => sum + (present(node) ? node.votes : 0), 0);
}
