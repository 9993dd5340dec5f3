/** The reverse of `renderCorosync`: reads a host's corosync.conf, if Quorate wrote it. Pure. */
import { type ConfDescription, describeConf, readConf, tuningOf } from "../../lib/corosync/conf/index.ts";
import type { ConfigNode, ConfigQDevice, CorosyncConfig, FormerNode } from "./corosync-config.ts";
import { renderCorosync } from "./render.ts";

/** Parses a corosync.conf. Returns undefined unless `renderCorosync` would write exactly this text. */
export function parseCorosync(text: string): { config: CorosyncConfig; version: number } | undefined {
  try {
    const conf = readConf(text);
    const description = describeConf(conf);
    const formerNodes = formerNodesOf(text);
    const config = {
      ...configOf(description),
      ...tuningOf(conf.settings),
      ...(formerNodes.length === 0 ? {} : { formerNodes }),
    };
    const version = description.configVersion ?? 0;
    return renderCorosync(config, version) === text ? { config, version } : undefined;
  } catch {
    return undefined;
  }
}

function formerNodesOf(text: string): FormerNode[] {
  const lines = text.matchAll(/^# Former node: ([0-9]+) (.+)$/gm);
  return [...lines].map(([, nodeId, name = ""]) => ({ name, nodeId: Number(nodeId) }));
}

/** Converts a parsed corosync.conf without checks. The caller validates the result by rendering it and comparing. */
function configOf(description: ConfDescription): CorosyncConfig {
  const { clusterName = "", crypto, links, nodes, qdevice, quorum } = description;
  return {
    clusterName,
    cipher: crypto.cipher as CorosyncConfig["cipher"],
    hash: crypto.hash as CorosyncConfig["hash"],
    tokenMilliseconds: description.tokenMilliseconds,
    tokenCoefficientMilliseconds: description.tokenCoefficientMilliseconds,
    realtime: description.realtime,
    links: links.map(({ number, priority }) => ({ number, priority })),
    nodes: nodes.map(({ name = "", nodeId = 0, votes, addresses }): ConfigNode => ({ name, nodeId, votes, addresses })),
    ...(qdevice === undefined ? {} : { qdevice: deviceOf(qdevice) }),
    ...(quorum.expectedVotes === undefined ? {} : { expectedVotes: quorum.expectedVotes }),
  };
}

function deviceOf(device: NonNullable<ConfDescription["qdevice"]>): ConfigQDevice {
  const { host = "", port, algorithm, tieBreaker, votes = 0 } = device;
  return { host, port, algorithm: algorithm as ConfigQDevice["algorithm"], tieBreaker, votes };
}
