/** Imports the nodes and links of Proxmox VE's corosync.conf, or the single node of a standalone host. Pure. */
import { isIP } from "node:net";
import { type ConfDescription, describeConf, readConf } from "../../../lib/corosync/conf/index.ts";
import { classify, QuorateError } from "../../../lib/errors.ts";
import { type Manifest, type Notices, quoted } from "../manifests.ts";
import { labelOf, uniqueNames } from "../names.ts";
import { linesOf } from "./formats.ts";
import type { Tree } from "./tree.ts";

const FILE = "corosync.conf";

export interface Members {
  /** The name of the Cluster object. */
  readonly name: string;
  /** The corosync fields of the Cluster's spec. */
  readonly spec: object;
  readonly names: ReadonlyMap<string, string>;
  readonly manifests: readonly Manifest[];
  /** The nodes' addresses on the highest-priority link, which carries corosync's traffic. */
  readonly preferredAddresses: readonly string[];
}

/** Derives the cluster's nodes and corosync settings from a copy of /etc/pve. @throws QuorateError InvalidFile */
export function membersOf(tree: Tree, notices: Notices): Members {
  const text = tree.files.get(FILE);
  const conf = text === undefined ? alone(tree, notices) : describe(text);
  const lines = linesOf(text ?? "");
  const note = (setting: string, notice: string) =>
    notices.add({ file: FILE, line: lines.find(({ content }) => content.includes(setting))?.line ?? 1 }, notice);
  const called = ({ name, addresses }: ConfDescription["nodes"][number]) => name ?? addresses[0]?.address ?? "";
  const nodes = uniqueNames(conf.nodes, 63, (node) => ({ wanted: called(node), fallback: "node" }));
  const links = conf.links.filter(({ number }) => conf.nodes.some((node) => addressOn(node, number) !== undefined));
  if (links.length === 0)
    throw new QuorateError("InvalidFile", `${FILE} lists no node with an address; copy it again from a host`);
  const manifests = [...nodes].map(([node, name]): Manifest => {
    const { nodeId = 0, votes, addresses } = node;
    if (name !== called(node))
      note(
        called(node),
        `node ${quoted(called(node))} becomes the ClusterNode ${name}; its agent needs that node name`,
      );
    if (nodeId > 9999 || votes > 255)
      note(called(node), `node ${name} has an id above 9999 or more than 255 votes, and gets others`);
    const spec = {
      nodeId: nodeId >= 1 && nodeId <= 9999 ? nodeId : undefined,
      votes: Math.min(votes, 255),
      links: addresses.map(({ link, address }) => ({ number: link, address })),
    };
    return { kind: "ClusterNode", name, spec };
  });
  const { clusterName: wanted = "pve", crypto, tokenMilliseconds } = conf;
  const clusterName = /^[a-z0-9]([\w-]{0,13}[a-z0-9])?$/i.test(wanted) ? wanted : labelOf(wanted, 15) || "pve";
  if (clusterName !== wanted) note("cluster_name", `the cluster's name becomes ${clusterName}`);
  const name = labelOf(clusterName, 15);
  const token = Math.min(Math.max(tokenMilliseconds, 1000), 60_000);
  if (token !== tokenMilliseconds) note("token", `token becomes ${token}, the nearest value that Quorate allows`);
  for (const [setting, notice] of lostSettings(conf)) note(setting, notice);
  const [preferred] = links.toSorted((a, b) => b.priority - a.priority);
  const upper = (value: string, pattern: RegExp) => (pattern.test(value) ? value.toUpperCase() : undefined);
  return {
    name,
    spec: {
      clusterName: name === clusterName ? undefined : clusterName,
      links: links.map(({ number, priority }) => ({ number, priority: Math.min(priority, 255) })),
      crypto: { cipher: upper(crypto.cipher, /^aes(128|192|256)$/), hash: upper(crypto.hash, /^sha(256|384|512)$/) },
      tokenMilliseconds: token,
      tokenCoefficientMilliseconds: text?.includes("token_coefficient")
        ? Math.min(conf.tokenCoefficientMilliseconds, 10_000)
        : undefined,
    },
    names: new Map([...nodes].map(([node, name]) => [called(node), name])),
    manifests,
    preferredAddresses: conf.nodes
      .flatMap((node) => addressOn(node, preferred?.number) ?? [])
      .filter((address) => isIP(address)),
  };
}

function addressOn({ addresses }: ConfDescription["nodes"][number], number: number | undefined): string | undefined {
  return addresses.find(({ link }) => link === number)?.address;
}

function describe(text: string): ConfDescription {
  try {
    return describeConf(readConf(`${text.trimEnd()}\n`));
  } catch (cause) {
    throw new QuorateError("InvalidFile", `${FILE}: ${classify(cause).message}; copy it again from a host`, { cause });
  }
}

/**
 * Synthesizes a corosync configuration for a standalone Proxmox VE host. The node's name and address come from the
 * folder name in /etc/pve/nodes. Empty folders, which renaming a host leaves behind, count only if all are empty.
 */
function alone({ files, nodes: folders }: Tree, notices: Notices): ConfDescription {
  const used = folders.filter((node) => [...files.keys()].some((path) => path.startsWith(`nodes/${node}/`)));
  const nodes = (used.length > 0 ? used : folders).map((name) => ({
    name,
    votes: 1,
    addresses: [{ link: 0, address: labelOf(name, 63) || "node" }],
  }));
  notices.add(
    { file: FILE },
    "there is no such file, as on a host that is in no cluster; in spec.links of each ClusterNode, replace the host name by its IP address",
  );
  const conf = describe("totem {\nsecauth: on\n}");
  return { ...conf, nodes, links: [{ number: 0, priority: 1, port: 5405 }] };
}

/** Warnings about corosync settings that are not imported, as [keyword to find in corosync.conf, warning] pairs. */
function lostSettings({
  transport,
  linkMode,
  links,
  crypto,
  qdevice,
  quorum,
  unknown,
}: ConfDescription): [string, string][] {
  const set = {
    transport: transport !== "knet",
    link_mode: linkMode !== "passive",
    mcastport: links.some(({ number, port }) => port !== 5405 + number),
    knet_ping: links.some(
      (link) => (link.pingIntervalMilliseconds ?? link.pingTimeoutMilliseconds ?? link.pingPrecision) !== undefined,
    ),
    crypto_cipher: crypto.cipher === "none",
    crypto_hash: !/^sha(256|384|512)$/.test(crypto.hash),
    expected_votes: quorum.expectedVotes !== undefined,
    wait_for_all: quorum.waitForAll && !quorum.twoNode,
    auto_tie_breaker: quorum.autoTieBreaker,
    last_man_standing: quorum.lastManStanding,
  };
  const others = Object.keys(unknown).filter((name) => name !== "totem.ip_version" && !name.startsWith("logging."));
  const settingNames = [...Object.entries(set).flatMap(([setting, isSet]) => (isSet ? setting : [])), ...others];
  const lost = settingNames.map((name): [string, string] => [
    name.slice(name.lastIndexOf(".") + 1),
    `${name}: not taken over; Quorate writes its own configuration, with encrypted knet and a plain majority`,
  ]);
  const twoHosts = "docs/how-to/two-hosts.md";
  if (quorum.twoNode) lost.push(["two_node", `two_node: not taken over; two hosts need a QDevice (${twoHosts})`]);
  if (qdevice !== undefined)
    lost.push([
      "device",
      `the QDevice at ${qdevice.host ?? "?"} is not taken over; when all nodes have joined, add spec.qdevice to the Cluster (${twoHosts})`,
    ]);
  return lost;
}
