import { CommandError, type Host } from "../../host/index.ts";
import { type Cmap, cmapNodeIds, cmapNodeNames, cmapNumber, parseCmap } from "./cmap.ts";
import { type Quorum, readQuorum } from "./quorum.ts";

/** The status that the agent reports for its host's corosync. Fields that could not be read are absent. */
export interface CorosyncStatus {
  quorum: Quorum;
  /** The installed corosync version, e.g. 3.1.7. */
  version?: string;
  /** Corosync's loaded settings and the state of its links. Present only while it runs and responds. */
  running?: {
    clusterName?: string;
    configVersion?: number;
    /** The token timeout in effect, which corosync derives from its configuration and the number of nodes. */
    tokenMilliseconds?: number;
    consensusMilliseconds?: number;
    /** Node ids of the loaded nodelist, whether they are members now or not. */
    configuredNodes: number[];
    /** The node names in the nodelist that corosync has loaded. Absent if no node has a name. */
    nodeNames?: { nodeId: number; name: string }[];
    links: LinkStatus[];
  };
}

/** One corosync link (network), and the other hosts that this node reaches over it. */
export interface LinkStatus {
  number: number;
  address?: string;
  peers: PeerLink[];
}

export interface PeerLink {
  nodeId: number;
  connected: boolean;
  /** The round-trip time by ICMP, or else corosync's own mean. Absent until there are enough samples. */
  latencyMicroseconds?: number;
}

/** Corosync's configuration and statistics maps, with the keys that corosync-cmapctl shows. */
export interface CorosyncMaps {
  config: Cmap;
  statistics: Cmap;
}

/** The round trip between two addresses in microseconds, if it is known. */
type Measure = (local: string, remote: string) => number | undefined;

/** Pings required before knet's mean latency is reported (about half a minute), so that outliers do not dominate. */
const LEAST_SAMPLES = 100;

/** Reads corosync's quorum, version and cmap with its command-line tools. `timeoutMs` applies to each command. */
export async function readStatus(
  host: Host,
  options: { timeoutMs: number; signal?: AbortSignal },
): Promise<CorosyncStatus> {
  const quorum = await readQuorum(host, options);
  if (quorum.state === "NotInstalled") return { quorum };
  const version = await readVersion(host, options);
  return statusOf(quorum, version, quorum.state === "Running" ? await readMaps(host, options) : undefined);
}

/** Reads corosync's configuration and statistics with corosync-cmapctl. Undefined if it is stopped or hangs. */
export async function readMaps(
  host: Host,
  options: { timeoutMs: number; signal?: AbortSignal },
): Promise<CorosyncMaps | undefined> {
  try {
    const [config, statistics] = await Promise.all([
      host.run("corosync-cmapctl", [], options),
      host.run("corosync-cmapctl", ["-m", "stats", "stats.knet.node"], options),
    ]);
    return { config: parseCmap(config.stdout), statistics: parseCmap(statistics.stdout) };
  } catch (error) {
    if (error instanceof CommandError) return undefined;
    throw error;
  }
}

/** The version of the installed corosync binary. The running process may be older. */
export async function readVersion(
  host: Host,
  options: { timeoutMs: number; signal?: AbortSignal },
): Promise<string | undefined> {
  return parseVersion((await host.run("corosync", ["-v"], options)).stdout);
}

/** Assembles corosync's status. @param maps its configuration and statistics; undefined if it did not answer */
export function statusOf(
  quorum: Quorum,
  version: string | undefined,
  maps: CorosyncMaps | undefined,
  measure?: Measure,
): CorosyncStatus {
  return {
    quorum,
    ...(version === undefined ? {} : { version }),
    ...(quorum.state !== "Running" || maps === undefined
      ? {}
      : { running: describeRunning(maps.config, maps.statistics, quorum.nodeId, measure) }),
  };
}

/** Builds the status of a running corosync from its configuration and statistics maps. */
export function describeRunning(
  config: Cmap,
  statistics: Cmap,
  nodeId: number,
  measure?: Measure,
): NonNullable<CorosyncStatus["running"]> {
  const text = (name: string, key: string) => {
    const value = config.get(key);
    return value === undefined ? {} : { [name]: value };
  };
  const number = (name: string, key: string) => {
    const value = cmapNumber(config, key);
    return value === undefined ? {} : { [name]: value };
  };
  const names = cmapNodeNames(config);
  return {
    ...text("clusterName", "totem.cluster_name"),
    ...number("configVersion", "totem.config_version"),
    ...number("tokenMilliseconds", "runtime.config.totem.token"),
    ...number("consensusMilliseconds", "runtime.config.totem.consensus"),
    configuredNodes: cmapNodeIds(config),
    ...(names.length === 0 ? {} : { nodeNames: names }),
    links: linksOf(config, statistics, nodeId, measure),
  };
}

/** Extracts the version from the output of `corosync -v`. */
export function parseVersion(output: string): string | undefined {
  return /version '([^']+)'/.exec(output)?.[1];
}

function linksOf(config: Cmap, statistics: Cmap, ownId: number, measure?: Measure): LinkStatus[] {
  const entries = new Map(
    [...config].flatMap(([key, id]) => (/^nodelist\.node\.\d+\.nodeid$/.test(key) ? [[Number(id), key] as const] : [])),
  );
  const addressOf = (id: number, link: string) =>
    config.get(entries.get(id)?.replace(/nodeid$/, `ring${link}_addr`) ?? "");
  const links = new Map<number, LinkStatus>();
  for (const [key, value] of statistics) {
    const [, peer, number] = /^stats\.knet\.node(\d+)\.link(\d+)\.connected$/.exec(key) ?? [];
    if (peer === undefined || number === undefined || Number(peer) === ownId) continue;
    const prefix = `stats.knet.node${peer}.link${number}`;
    // Corosync's statistics also list links that are not configured. Skip them.
    if (cmapNumber(statistics, `${prefix}.enabled`) === 0) continue;
    const [address, remote] = [addressOf(ownId, number), addressOf(Number(peer), number)];
    const link = links.get(Number(number)) ?? {
      number: Number(number),
      ...(address === undefined ? {} : { address }),
      peers: [],
    };
    const samples = cmapNumber(statistics, `${prefix}.latency_samples`) ?? 0;
    const mean = samples < LEAST_SAMPLES ? undefined : cmapNumber(statistics, `${prefix}.latency_ave`);
    const latency = (address === undefined || remote === undefined ? undefined : measure?.(address, remote)) ?? mean;
    link.peers.push({
      nodeId: Number(peer),
      connected: value === "1",
      ...(latency === undefined ? {} : { latencyMicroseconds: latency }),
    });
    links.set(link.number, link);
  }
  for (const link of links.values()) link.peers.sort((a, b) => a.nodeId - b.nodeId);
  return [...links.values()].sort((a, b) => a.number - b.number);
}
