/** Decides whether a new Cluster object can adopt (take over) a corosync cluster that its hosts already run. Pure. */
import {
  ADOPT_ANNOTATION,
  type Cluster,
  type ClusterNode,
  corosyncName,
  decidedOf,
  type Guest,
  type HAResource,
} from "../../crds/index.ts";
import type { GuestAdoption } from "../guests/index.ts";
import { adoptGuests, type GuestsAdoption } from "./adopt-guests.ts";
import type { CorosyncConfig } from "./corosync-config.ts";
import { readForeignCluster } from "./import-conf.ts";
import { parseCorosync } from "./parse-conf.ts";
import { renderCorosync } from "./render.ts";
import type { Published } from "./rollout-types.ts";
import { isSuspended } from "./suspension.ts";

export interface AdoptionInput {
  readonly cluster: Cluster;
  readonly nodes: readonly ClusterNode[];
  readonly guests: readonly Guest[];
  readonly resources: readonly HAResource[];
  /** Nodes whose agents renew their Leases. */
  readonly alive: ReadonlySet<string>;
  readonly published: Published | undefined;
  /** SHA-256 of the cluster's corosync key in the Secret; undefined when there is none. */
  readonly keyFingerprint: string | undefined;
}

export type Adoption =
  /** This Cluster object already manages the hosts, so there is nothing to take over. */
  | { readonly state: "Continues" }
  /** No host has a configuration of this cluster. */
  | { readonly state: "New" }
  | { readonly state: "Blocked"; readonly reason: string; readonly message: string }
  | { readonly state: "Proposed"; readonly consents: boolean; readonly message: string; readonly takes: Takeover };

/** What a new Cluster object inherits from hosts that already run a cluster, once the user has confirmed. */
export interface Takeover {
  readonly published: Published;
  readonly guests: readonly GuestAdoption[];
  /** The vmids that appear in the names of the hosts' volumes. */
  readonly usedVmids: readonly number[];
  /** The uid under which the former Cluster made its backups, if it is known. */
  readonly origin?: string | undefined;
}

export function judgeAdoption(input: AdoptionInput): Adoption {
  const { cluster, published } = input;
  const { uid } = cluster.metadata;
  // Older Quorate releases stored no Cluster uid with corosync.conf. Assume that such a file belongs to this Cluster.
  if (published !== undefined && (published.cluster === undefined || published.cluster === uid))
    return { state: "Continues" };
  // The ConfigMap with corosync.conf was lost, but the Cluster's status shows that it has configured these hosts.
  if (published === undefined && cluster.status?.config?.version !== undefined) return { state: "Continues" };

  if (published !== undefined && isSuspended(cluster, published)) return resumption(input, published);

  const wantedName = corosyncName(cluster);
  const foreign = foreignObstacle(input, wantedName);
  if (foreign !== undefined) return { state: "Blocked", ...foreign };
  const configs = configsOf(input, wantedName);
  const newest = newestOf(configs, published);
  if (newest === undefined) return withoutConfig(input, wantedName);
  const problem = problemOf(input, newest, configs);
  if (problem !== undefined) return { state: "Blocked", ...problem };
  const guests = adoptGuests(input);
  if ("problem" in guests) return { state: "Blocked", reason: "GuestUnclear", message: guests.problem };
  return proposal(input, newest, guests);
}

function withoutConfig(input: AdoptionInput, clusterName: string): Adoption {
  const unheard = input.published === undefined ? unheardMember(input, clusterName) : undefined;
  if (unheard !== undefined) return { state: "Blocked", ...nodeSilent(unheard) };
  return isFree(input) ? { state: "New" } : { state: "Blocked", ...hostsNotReporting(input) };
}

function proposal({ cluster, published }: AdoptionInput, newest: RunningConfig, guests: GuestsAdoption): Adoption {
  const { uid, namespace } = cluster.metadata;
  const { config, version, isForeign = false } = newest;
  const places = guests.adopted.map(({ guest, vmid, node }) => `${guest} (${vmid ?? "no vmid"}) on ${node}`);
  const whose = isForeign
    ? "which Quorate did not make. Nothing is changed. When you consent, they load a configuration of Quorate while they run"
    : "for an object that is gone. Nothing is changed and nothing is started; its guests keep running";
  const message =
    `the hosts run cluster "${corosyncName(cluster)}", version ${version}, ${whose}. This object would take over ` +
    `${config.nodes.map(({ name, nodeId }) => `${name} (${nodeId})`).join(", ")}, and ${places.length === 0 ? "no guests" : listed(places)}. ` +
    `${exceptions(guests)}To consent: kubectl quorate adopt -n ${namespace}`;
  return {
    state: "Proposed",
    consents: uid !== undefined && cluster.metadata.annotations?.[ADOPT_ANNOTATION] === uid,
    message,
    takes: {
      published: {
        // A corosync.conf that Quorate did not write gets rewritten, so it needs a new `config_version`.
        version: isForeign ? version + 1 : version,
        config,
        admitted: config.nodes.map((one) => one.name).sort(),
        formed: true,
      },
      guests: guests.adopted,
      usedVmids: guests.usedVmids,
      origin: isForeign ? undefined : (published?.origin ?? published?.cluster),
    },
  };
}

/**
 * A suspended Cluster continues when its ClusterNodes are back, and their hosts have reported. That needs no consent:
 * the Guests that still exist have their bindings, and recreated ones wait for their own adoption.
 */
function resumption(input: AdoptionInput, published: Published): Adoption {
  const nodes = input.nodes.filter(({ metadata }) => metadata.deletionTimestamp === undefined);
  const configs = configsOf(input, published.config.clusterName);
  const problem = problemOf({ ...input, nodes }, published, configs);
  if (problem !== undefined) return { state: "Blocked", ...problem };
  const takes = { published, guests: [], usedVmids: [] };
  return { state: "Proposed", consents: true, message: "its ClusterNodes are back", takes };
}

/** The most guests to list in the Cluster's condition Adopted, whose message is limited to 4096 characters. */
const MOST_LISTED = 15;

function listed(items: readonly string[]): string {
  const more = items.length - MOST_LISTED;
  return items.slice(0, MOST_LISTED).join(", ") + (more > 0 ? ` and ${more} more` : "");
}

function exceptions({ unclear, mirrored }: GuestsAdoption): string {
  const sentences = [
    [unclear, "Left without a node, until you follow the condition Ready of each"],
    [mirrored, "Mirrored, so started only with their GuestMirror or your confirmation"],
  ] as const;
  return sentences.map(([guests, what]) => (guests.length === 0 ? "" : `${what}: ${listed(guests)}. `)).join("");
}

/**
 * A node that runs a cluster which may have to be adopted. Its agent can report before it holds its Lease, or before it
 * sees that the former Cluster is gone.
 */
function unheardMember(input: AdoptionInput, clusterName: string): string | undefined {
  const nodes = input.nodes.filter(({ metadata, spec }) => spec.detach?.confirm !== metadata.name);
  const alive = new Set(nodes.map(({ metadata }) => metadata.name));
  const unaware = nodes.find(({ status }) => status?.corosync?.configVersion && status.found === undefined);
  return unaware?.metadata.name ?? configsOf({ ...input, alive }, clusterName)[0]?.node;
}

const HELD = "nothing is changed and nothing is started; the guests keep running";

function nodeSilent(name: string): { reason: string; message: string } {
  const message = `the agent of ${name} does not report what its host has, and guests may be there alone; bring it back, or, if it is permanently off, confirm that with spec.detach: {confirm: ${name}}; ${HELD}`;
  return { reason: "NodeSilent", message };
}

/** Whether a new cluster may form: no ConfigMap holds an old corosync.conf, or every host reports having none. */
function isFree({ nodes, alive, published }: AdoptionInput): boolean {
  if (published === undefined) return true;
  const isEmpty = (name: string) => {
    const found = nodes.find(({ metadata }) => metadata.name === name)?.status?.found;
    return alive.has(name) && found !== undefined && found.corosyncConf === undefined;
  };
  const members = published.config.nodes.map(({ name }) => name);
  return [...members, ...nodes.map(({ metadata }) => metadata.name)].every(isEmpty);
}

function hostsNotReporting({ cluster: { metadata } }: AdoptionInput): { reason: string; message: string } {
  const message =
    `the hosts of namespace "${metadata.namespace}" run the configuration of another Cluster object, which is gone, and no host reported ` +
    "a cluster of this name; this object has no effect on them, and their guests keep running. Bring their agents back; if spec.clusterName is another, apply it with the one in /etc/corosync/corosync.conf";
  return { reason: "HostsNotHeard", message };
}

interface RunningConfig {
  readonly config: CorosyncConfig;
  readonly version: number;
  /** The corosync.conf was not written by Quorate. */
  readonly isForeign?: boolean;
}

interface HostConfig extends RunningConfig {
  readonly node: string;
  readonly text: string;
}

/** Parses the corosync.conf files that hosts report, skipping those with another `cluster_name`. */
function configsOf(input: AdoptionInput, clusterName: string): HostConfig[] {
  return reported(input).flatMap(({ node, text }): HostConfig[] => {
    const own = parseCorosync(text);
    if (own !== undefined) return own.config.clusterName === clusterName ? [{ node, text, ...own }] : [];
    const { config, version = 0 } = readForeignCluster(text) ?? {};
    if (config?.clusterName !== clusterName) return [];
    // Normalize corosync.conf by rendering it, since its comments and the order of settings may differ between hosts.
    return [{ node, text: renderCorosync(config, version), config, version, isForeign: true }];
  });
}

/** Why Quorate cannot adopt a corosync cluster named `clusterName` that another tool configured on the hosts. */
function foreignObstacle(input: AdoptionInput, clusterName: string): { reason: string; message: string } | undefined {
  for (const { node, text } of reported(input)) {
    const found = parseCorosync(text) === undefined ? readForeignCluster(text) : undefined;
    if (found?.clusterName !== clusterName || found.obstacles.length === 0) continue;
    const message = `${node} has a configuration of cluster "${clusterName}" that Quorate did not make and cannot take over while it runs: ${found.obstacles.join(". Also: ")}. Nothing is changed. If that cluster is not needed: kubectl quorate adopt --host ${node}`;
    return { reason: "CannotImport", message };
  }
  return undefined;
}

function reported({ nodes, alive }: AdoptionInput): { node: string; text: string }[] {
  return nodes.flatMap((node) => {
    const text = node.status?.found?.corosyncConf;
    // Ignore a host's corosync.conf if the user has chosen to discard its previous cluster (`StartAsNew`).
    if (text === undefined || !alive.has(node.metadata.name) || decidedOf(node) === "StartAsNew") return [];
    return [{ node: node.metadata.name, text }];
  });
}

function newestOf(configs: readonly HostConfig[], published: Published | undefined): RunningConfig | undefined {
  const [newest] = [...configs].sort((a, b) => b.version - a.version);
  // The ConfigMap left by the deleted Cluster may hold a newer corosync.conf than any host has loaded.
  if (published !== undefined && configs.length > 0 && published.version > (newest?.version ?? 0)) return published;
  return newest;
}

function problemOf(
  { cluster, nodes, alive, keyFingerprint }: AdoptionInput,
  { config, version }: { config: CorosyncConfig; version: number },
  configs: readonly HostConfig[],
): { reason: string; message: string } | undefined {
  const { namespace } = cluster.metadata;
  const texts = new Map(configs.filter((one) => one.version === version).map(({ text, node }) => [text, node]));
  if (texts.size > 1) {
    const message = `${[...texts.values()].join(" and ")} have different configurations of one version ${version}, so it is not known which is in force; ${HELD}`;
    return { reason: "ConfigurationsDiffer", message };
  }
  for (const { name, nodeId } of config.nodes) {
    const node = nodes.find(({ metadata }) => metadata.name === name);
    if (node === undefined) {
      const message = `the hosts run a cluster of which "${name}" is node ${nodeId}, and there is no ClusterNode "${name}" in namespace "${namespace}"; apply it too; ${HELD}`;
      return { reason: "NodeMissing", message };
    }
    if (node.spec.nodeId !== undefined && node.spec.nodeId !== nodeId) {
      const message = `ClusterNode "${name}" asks for node id ${node.spec.nodeId}, and its host runs as ${nodeId}; take spec.nodeId out; ${HELD}`;
      return { reason: "NodeIdDiffers", message };
    }
    if ((!alive.has(name) || node.status?.found === undefined) && node.spec.detach?.confirm !== name)
      return nodeSilent(name);
  }
  const keys = new Map(
    configs.map(({ node }) => [
      nodes.find(({ metadata }) => metadata.name === node)?.status?.found?.keyFingerprint,
      node,
    ]),
  );
  if (keys.size > 1) {
    const message = `${[...keys.values()].join(" and ")} have different keys of corosync, so they are of two clusters; ${HELD}`;
    return { reason: "KeysDiffer", message };
  }
  const [host] = keys;
  if (host !== undefined && host[0] !== keyFingerprint) {
    const message = `the key of corosync that is kept for namespace "${namespace}" is not the one on ${host[1]}; remove it from its Secret, and the hosts' key is taken (docs/reference/recovery.md); ${HELD}`;
    return { reason: "KeyDiffers", message };
  }
  return undefined;
}
