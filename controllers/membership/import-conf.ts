/** Imports the corosync.conf of a running cluster that Quorate did not create, so that Quorate can manage it. Pure. */
import { isIP } from "node:net";
import { type ConfDescription, describeConf, isExample, readConf, tuningOf } from "../../lib/corosync/conf/index.ts";
import type { CorosyncConfig } from "./corosync-config.ts";
import { FIRST_LINK_PORT, renderCorosync } from "./render.ts";

export interface ForeignCluster {
  readonly clusterName: string;
  /** The `config_version` of the hosts' corosync.conf; 0 if it has none. */
  readonly version: number;
  /** The imported corosync.conf as Quorate would write it. Undefined if `obstacles` prevent the import. */
  readonly config?: CorosyncConfig;
  /** The imported cluster's QDevice server. The import removes the device, to re-add it with Quorate's certificate. */
  readonly qnetd?: string;
  /** Why the running cluster's corosync.conf cannot be imported. Each message includes the remedy. */
  readonly obstacles: readonly string[];
  /** What Quorate would change in the imported corosync.conf, as lines `- name: old` and `+ name: new`. */
  readonly differences: readonly string[];
}

/** Parses a corosync.conf for import. Undefined if it is invalid, lacks `cluster_name`, or is the packaged example. */
export function readForeignCluster(text: string): ForeignCluster | undefined {
  try {
    const conf = readConf(text);
    const description = describeConf(conf);
    const { clusterName = "", configVersion: version = 0 } = description;
    if (clusterName === "" || isExample(description)) return undefined;
    const obstacles = obstaclesOf(description);
    if (obstacles.length > 0) return { clusterName, version, obstacles, differences: [] };
    const config = { ...configOf(description), ...tuningOf(conf.settings) };
    const next = readConf(renderCorosync(config, version + 1));
    const differences = differencesOf(conf.settings, next.settings);
    const { qdevice } = description;
    return { clusterName, version, config, obstacles, differences, ...(qdevice && { qnetd: qdevice.host ?? "" }) };
  } catch {
    return undefined;
  }
}

const EVERYWHERE = "in /etc/corosync/corosync.conf of every host, and load it with corosync-cfgtool -R";
const AT_REST = "for that, all hosts must stop corosync at the same time";
const ENCRYPTED =
  "write transport: knet, crypto_cipher: aes256 and crypto_hash: sha256, and give all hosts one key (corosync-keygen)";

/** Lists why Quorate cannot take over a running corosync cluster. Each message includes the remedy. */
function obstaclesOf(description: ConfDescription): string[] {
  const { clusterName = "", nodes } = description;
  return [
    ...(/^[A-Za-z0-9]([-_A-Za-z0-9]{0,13}[A-Za-z0-9])?$/.test(clusterName)
      ? []
      : [`"${clusterName}" is not a valid name for a Cluster; write another cluster_name; ${AT_REST}`]),
    ...obstaclesOfTraffic(description),
    ...obstaclesOfQuorum(description),
    ...(nodes.length === 0 ? [`it has no nodelist; write one ${EVERYWHERE}`] : nodes.flatMap(obstaclesOfNode)),
    ...[...Map.groupBy(nodes, ({ name = "" }) => objectName(name))]
      .filter(([name, same]) => name !== "" && same.length > 1)
      .map(([name]) => `several nodes would be the ClusterNode ${name}; give one of them another name ${EVERYWHERE}`),
  ];
}

/**
 * Converts a corosync cluster or node name to a valid Kubernetes name. Renaming a running node in corosync.conf is
 * safe, because corosync falls back to identifying the node by its address.
 */
export function objectName(name: string): string {
  return name.toLowerCase().replaceAll("_", "-");
}

/** Lists transport, encryption and port settings that differ from Quorate's, and so block importing the cluster. */
function obstaclesOfTraffic({ transport, crypto, links, unknown }: ConfDescription): string[] {
  if (transport !== "knet") return [`its transport is ${transport}, and Quorate uses knet; ${ENCRYPTED}; ${AT_REST}`];
  const { cipher, hash, keyFile, keyInConf } = crypto;
  if (cipher === "none") return [`its traffic is not encrypted; ${ENCRYPTED}; ${AT_REST}`];
  // Quorate supports only the defaults `crypto_model: nss` and `knet_transport: udp`, which some tools spell out.
  const fixed = Object.entries(unknown)
    .filter(([name]) => /^totem\.(crypto_model|interface\.\d+\.knet_transport)$/.test(name))
    .flatMap(([name, value]) => (value === "nss" || value === "udp" ? [] : name));
  return [
    ...(/^sha(256|384|512)$/.test(hash) ? [] : [`its hash is ${hash}, and Quorate needs sha256 or better; ${AT_REST}`]),
    ...(keyFile === undefined && keyInConf === undefined
      ? []
      : [
          `its key is not in /etc/corosync/authkey; put it there on every host, and take keyfile and key out ${EVERYWHERE}`,
        ]),
    ...fixed.map((name) => `it sets ${name}, and Quorate does not; take it out; ${AT_REST}`),
    ...links
      .filter(({ number, port }) => port !== FIRST_LINK_PORT + number)
      .map(({ number, port }) => `link ${number} uses port ${port}, and not ${FIRST_LINK_PORT + number}; ${AT_REST}`),
  ];
}

function obstaclesOfQuorum({ quorum, unknown }: ConfDescription): string[] {
  // These options allow quorum without a majority, and a reload cannot turn them off, so they block the import.
  const exceptions = Object.entries({
    auto_tie_breaker: quorum.autoTieBreaker,
    last_man_standing: quorum.lastManStanding,
    allow_downscale: (unknown["quorum.allow_downscale"] ?? "0") !== "0",
    expected_votes_tracking: (unknown["quorum.expected_votes_tracking"] ?? "0") !== "0",
  }).flatMap(([name, isOn]) => (isOn ? [name] : []));
  return [
    ...(quorum.provider === "corosync_votequorum"
      ? []
      : [`it knows no quorum; write provider: corosync_votequorum on every host, and start corosync there again`]),
    ...exceptions.map(
      (name) =>
        `${name} gives quorum without a majority; take it out on every host, and restart corosync on one after the other`,
    ),
  ];
}

function obstaclesOfNode({ name, nodeId = 0, votes, addresses }: ConfDescription["nodes"][number]): string[] {
  const called = name ?? addresses[0]?.address ?? `${nodeId}`;
  return [
    ...(name !== undefined && /^[a-z0-9]([-a-z0-9.]{0,61}[a-z0-9])?$/.test(objectName(name))
      ? []
      : [`node ${called} needs the name of its ClusterNode; write it as name ${EVERYWHERE}`]),
    ...(nodeId >= 1 && nodeId <= 9999 ? [] : [`node ${called} has id ${nodeId}, and not one of 1 to 9999; ${AT_REST}`]),
    ...(votes <= 255 ? [] : [`node ${called} has ${votes} votes, more than 255; lower them ${EVERYWHERE}`]),
    ...addresses
      .filter(({ address }) => isIP(address) === 0)
      .map(({ address }) => `node ${called} has the name ${address} as address; write its IP address ${EVERYWHERE}`),
  ];
}

function configOf({
  clusterName = "",
  crypto,
  tokenMilliseconds,
  tokenCoefficientMilliseconds,
  realtime,
  links,
  nodes,
}: ConfDescription): CorosyncConfig {
  return {
    clusterName,
    cipher: crypto.cipher as CorosyncConfig["cipher"],
    hash: crypto.hash as CorosyncConfig["hash"],
    tokenMilliseconds,
    tokenCoefficientMilliseconds,
    realtime,
    links: links
      .filter(({ number }) => nodes.some(({ addresses }) => addresses.some(({ link }) => link === number)))
      .map(({ number, priority }) => ({ number, priority })),
    nodes: nodes
      .map(({ name = "", nodeId = 0, votes, addresses }) => ({ name: objectName(name), nodeId, votes, addresses }))
      .sort((a, b) => a.nodeId - b.nodeId),
  };
}

function differencesOf(now: ReadonlyMap<string, string>, next: ReadonlyMap<string, string>): string[] {
  const [before, after] = [byNodeId(now), byNodeId(next)];
  const names = [...new Set([...before.keys(), ...after.keys()])].sort();
  return names.flatMap((name) => {
    const [old, fresh] = [before.get(name), after.get(name)];
    if (old === fresh) return [];
    return [
      ...(old === undefined ? [] : [`- ${name}: ${old}`]),
      ...(fresh === undefined ? [] : [`+ ${name}: ${fresh}`]),
    ];
  });
}

/** Keys node settings by node id instead of by position in the file, which is arbitrary. */
function byNodeId(settings: ReadonlyMap<string, string>): Map<string, string> {
  const renamed = [...settings].map(([name, value]): [string, string] => {
    const [, place, key] = /^nodelist\.node\.(\d+)\.(.+)$/.exec(name) ?? [];
    return [
      place === undefined ? name : `nodelist.node(${settings.get(`nodelist.node.${place}.nodeid`)}).${key}`,
      value,
    ];
  });
  return new Map(renamed);
}
