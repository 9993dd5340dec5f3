/** Checks the cluster's topology for single points of failure and slow links. Pure; advisory only. */
import type { ClusterNode } from "../../crds/index.ts";
import type { Finding } from "../conditions.ts";
import { counted } from "../counted.ts";
import { type CorosyncConfig, neededVotes, presentVotes } from "./corosync-config.ts";
import { type DisconnectedPair, describePair } from "./disconnected-pairs.ts";

/** The label that names a host's site. Hosts without it count as one site. */
export const SITE_LABEL = "topology.kubernetes.io/zone";

export interface Topology {
  readonly config: CorosyncConfig;
  readonly nodes: readonly ClusterNode[];
  /** Whether members report the QDevice's vote. A QDevice that does not vote only raises the votes needed. */
  readonly deviceVotes: boolean;
  readonly disconnectedPairs: readonly DisconnectedPair[];
  /** How long corosync takes to form a new membership. Undefined if the Cluster's timeouts are invalid. */
  readonly membershipMilliseconds?: number | undefined;
  /** How long until an unresponsive host must have been reset by its watchdog. Undefined with invalid timeouts. */
  readonly silenceMilliseconds?: number | undefined;
}

interface Weakness {
  readonly reason: string;
  readonly message: string;
}

/** The condition TopologySound. It names every weakness; its reason is that of the worst. */
export function judgeTopology(topology: Topology): Finding {
  const type = "TopologySound";
  const weaknesses = [
    ...topology.disconnectedPairs.map((pair) => ({ reason: "HostsDeaf", message: describePair(pair) })),
    ...singlePointsOfFailure(topology),
    ...vitalLink(topology),
    ...slowPeers(topology),
    ...size(topology),
  ];
  const [worst] = weaknesses;
  if (worst !== undefined) {
    const message = weaknesses.map((weakness) => weakness.message).join("; also: ");
    return { type, status: "False", reason: worst.reason, message: message.slice(0, 4096) };
  }
  const sites = sitesOf(topology);
  const how = sites.length > 1 ? `any one node or any one of ${sites.length} sites` : "any one node";
  return { type, status: "True", reason: "Sound", message: `the loss of ${how} leaves a majority` };
}

/** The node or site whose loss ends the quorum. */
function singlePointsOfFailure(topology: Topology): Weakness[] {
  const { config, deviceVotes } = topology;
  const weakness = vitalNode(topology) ?? vitalSite(topology);
  if (weakness === undefined) return [];
  if (config.qdevice === undefined || deviceVotes) return [weakness];
  const mute = `no member reports that the QDevice votes, and it is expected to, with ${counted(config.qdevice.votes, "vote")}: remove spec.qdevice, or make sure that it votes`;
  return [{ ...weakness, message: `${weakness.message}; ${mute}` }];
}

/** Whether a majority remains after the loss of the nodes that `isLost` selects. */
function survives({ config, deviceVotes }: Topology, isLost: (name: string) => boolean): boolean {
  const device = deviceVotes ? (config.qdevice?.votes ?? 0) : 0;
  return presentVotes(config, ({ name }) => !isLost(name)) + device >= neededVotes(config);
}

function vitalNode(topology: Topology): Weakness | undefined {
  const { nodes } = topology.config;
  if (nodes.length === 1)
    return { reason: "SingleNode", message: "one node has nowhere to fail over to; add two more" };
  const vital = nodes.filter(({ name }) => !survives(topology, (lost) => lost === name));
  const [first] = vital;
  if (first === undefined) return undefined;
  if (vital.length === 2 && nodes.length === 2) {
    const message =
      "of two nodes neither is a majority, so the loss of one stops the other; add a third node, which may be small and run no guests";
    return { reason: "TwoNodesNoQDevice", message };
  }
  const whose = vital.map(({ name, votes }) => `${name} and its ${counted(votes, "vote")}`).join(", or without ");
  const remedy = nodes.length === 2 ? "add a third node, and spread the votes" : "spread the votes";
  return { reason: "NodeHasTooManyVotes", message: `without ${whose} there is no majority; ${remedy}` };
}

function vitalSite(topology: Topology): Weakness | undefined {
  const sites = sitesOf(topology);
  if (sites.length < 2) return undefined;
  const vital = sites.find((site) => !survives(topology, (name) => site.nodes.includes(name)));
  if (vital === undefined) return undefined;
  if (sites.length === 2) {
    const message = `of two sites one always holds the majority, here "${vital.name}": when it is lost, or its lines are, the other stops; put a node without guests at a third site`;
    return { reason: "TwoSites", message };
  }
  const message = `site "${vital.name}" holds the majority, so its loss stops the others; spread the votes over the sites`;
  return { reason: "SiteHasMajority", message };
}

/** Warns if corosync has only one link, because its network switch is then a single point of failure. */
function vitalLink({ config: { links, nodes } }: Topology): Weakness[] {
  const [only, ...others] = links;
  if (only === undefined || others.length > 0 || nodes.length < 2) return [];
  const message = `link ${only.number} is the only one, so the loss of its switch stops all hosts; add a second link that shares no switch with it`;
  return [{ reason: "SingleLink", message }];
}

/** Warns of the pair of hosts with the highest latency, if any agent reports a slow link. */
function slowPeers(topology: Topology): Weakness[] {
  const { config, nodes } = topology;
  const nameOf = (id: number) => config.nodes.find(({ nodeId }) => nodeId === id)?.name;
  const found = nodes.flatMap(({ metadata, status }) =>
    (status?.linkStatus ?? []).flatMap(({ number, slowPeers = [] }) =>
      slowPeers.flatMap(({ nodeId, milliseconds }) => {
        const peer = nameOf(nodeId);
        return peer === undefined ? [] : [{ names: [metadata.name, peer].sort(), number, milliseconds }];
      }),
    ),
  );
  const [slowest] = found.sort(
    (a, b) => b.milliseconds - a.milliseconds || (String(a.names) < String(b.names) ? -1 : 1),
  );
  if (slowest === undefined) return [];
  const sites = sitesOf(topology).filter((site) => slowest.names.some((name) => site.nodes.includes(name)));
  const where = sites.length === 2 ? `, at the sites ${sites.map(({ name }) => `"${name}"`).join(" and ")},` : "";
  const message = `${slowest.names.join(" and ")}${where} have a latency of ${slowest.milliseconds} ms over link ${slowest.number}, but corosync needs 3 ms at most; check their CPU load, use a faster network, or set spec.tokenMilliseconds higher`;
  return [{ reason: "SlowNetwork", message }];
}

const MOST_NODES = 32;

function size({ config: { nodes }, membershipMilliseconds = 0, silenceMilliseconds }: Topology): Weakness[] {
  const found: Weakness[] = [];
  if (nodes.length > MOST_NODES) {
    const message = `${nodes.length} nodes are more than the ${MOST_NODES} that corosync is made for; make two clusters of them`;
    found.push({ reason: "TooManyNodes", message });
  }
  if (silenceMilliseconds !== undefined && membershipMilliseconds > silenceMilliseconds) {
    const [membership, silence] = [membershipMilliseconds, silenceMilliseconds].map((ms) => (ms / 1000).toFixed(1));
    const message = `${nodes.length} nodes take up to ${membership} s to agree on who is left, so guests of a lost host wait longer than the ${silence} s after which its watchdog has reset it; set spec.tokenMilliseconds lower`;
    found.push({ reason: "SlowMembership", message });
  }
  return found;
}

function sitesOf({ config, nodes }: Topology): { name: string; nodes: string[] }[] {
  const sites = new Map<string, string[]>();
  for (const { name } of config.nodes) {
    const site = nodes.find(({ metadata }) => metadata.name === name)?.metadata.labels?.[SITE_LABEL] ?? "";
    sites.set(site, [...(sites.get(site) ?? []), name]);
  }
  return [...sites].map(([name, members]) => ({ name, nodes: members }));
}
