/**
 * Replaces a ConfigMap that is lost, or older than the hosts' corosync.conf. It publishes the
 * hosts' own file: any other could change nodes, votes and links in one step, and so end the quorum or create a second.
 * Pure.
 */
import { type CorosyncConfig, hasHalfOfVotes, normalize, sameConfig } from "./corosync-config.ts";
import { configOf, isComplete } from "./declared-config.ts";
import { deviceFor } from "./qdevice.ts";
import {
  type Decision,
  type Desired,
  LOAD_DEADLINE_MS,
  type Observed,
  type Published,
  type Step,
} from "./rollout-types.ts";

interface Sources {
  readonly published: Published | undefined;
  readonly desired: Desired;
  readonly observed: Observed;
}

export function recover(published: Published | undefined, desired: Desired, observed: Observed): Decision | undefined {
  // A Cluster that has never published takes over running hosts only by adoption, which needs consent.
  const names = published?.admitted ?? (observed.wasPublished ? [...observed.nodes.keys()] : []);
  if (!names.some((name) => isAhead(published, observed, name))) return undefined;
  const newest = newestVersion(observed, names);
  const reason = `nodes run version ${newest}, and the published configuration is ${published ? "not newer" : "lost"}`;
  const config = choose({ published, desired, observed }, names);
  if ("step" in config) return { ...config, reason: `${reason}; ${config.reason}` };
  // A host loads a corosync.conf only if its `config_version` is higher than the one that the host runs.
  const version = newest + 1;
  if (config === published?.config) return { step: "Recover", reason, publish: { ...published, version } };
  // Wait until each node in the recovered corosync.conf has a ClusterNode, or it would be removed from the cluster.
  const missing = config.nodes.find(({ name }) => !desired.nodes.some((node) => node.name === name))?.name;
  // A quorum override cannot wait, and suspends the rollout that would remove the node.
  if (missing !== undefined && desired.override === undefined)
    return { step: "WaitForNodes", node: missing, reason: `${reason}; apply the ClusterNode of their node ${missing}` };
  // Do not start corosync on a node that has no votes: the node may have been leaving the cluster.
  const started = config.nodes.filter(({ name, votes }) => votes > 0 || observed.nodes.get(name)?.running);
  const admitted = started.map(({ name }) => name).sort();
  return { step: "Recover", reason, publish: { version, config: normalize(config), admitted, formed: true } };
}

export function newestVersion(observed: Observed, names: readonly string[]): number {
  return Math.max(0, ...names.map((name) => observed.nodes.get(name)?.version ?? 0));
}

/** Whether the host refuses the published file as not newer. After a restore, one version can have two files. */
function isAhead(published: Published | undefined, { nodes }: Observed, name: string): boolean {
  const { version = 0, config, loadProblem } = nodes.get(name) ?? {};
  if (version !== published?.version) return version > (published?.version ?? 0);
  // A host that has just loaded the published file may still report its former one.
  return loadProblem?.version === version && typeof config === "object" && !isSameFile(config, published.config);
}

/** The newest confirmed corosync.conf of these hosts, or what to wait for. */
function choose(sources: Sources, names: readonly string[]): CorosyncConfig | Step {
  const { published, desired, observed } = sources;
  const usable = names.filter((name) => observed.nodes.get(name)?.config !== "Foreign");
  if (!usable.some((name) => isAhead(published, observed, name))) return published?.config ?? declared(sources);
  const latest = newestVersion(observed, usable);
  const ahead = usable.filter((name) => observed.nodes.get(name)?.version === latest);
  // If one version has two files, the quorum is likely to depend on the one that more hosts run.
  const hostsWith = (file: CorosyncConfig) => ahead.filter((name) => runs(sources, name, file)).length;
  const files = ahead.flatMap((name) => fileOf(sources, name) ?? []).sort((a, b) => hostsWith(b) - hostsWith(a));
  const chosen =
    files.find((file) => isConfirmed(sources, file)) ?? (desired.override && (files[0] ?? published?.config));
  if (chosen !== undefined) return chosen;
  const node = ahead.find((name) => fileOf(sources, name) !== undefined);
  if (node === undefined) {
    const reason = `waiting for the agent of ${ahead.join(" or ")} to report its corosync.conf; start or update it`;
    return { step: "WaitForAgents", reason };
  }
  const reason = `no other host confirms the corosync.conf of ${node}`;
  // Votes change only after a majority has loaded the last change, so a file on half of them is at most one behind.
  const isInForce = (file: CorosyncConfig) =>
    hasHalfOfVotes(file, ({ name }) => observed.nodes.get(name)?.alive === true && runs(sources, name, file));
  const older = usable
    .flatMap((name) => fileOf(sources, name) ?? [])
    .find((file) => isInForce(file) && isConfirmed(sources, file));
  if (older === undefined)
    return {
      step: "WaitForAgents",
      reason: `${reason}; start their agents, delete removed nodes again, or see docs/reference/recovery.md`,
    };
  if (Math.min(observed.behindForMs, observed.publishedForMs) >= LOAD_DEADLINE_MS) return older;
  // The other hosts' statuses may be restored too. `Load` times a live agent, which has that long to update its own.
  const witness = usable.find((name) => observed.nodes.get(name)?.alive && runs(sources, name, older)) ?? node;
  return { step: "Load", node: witness, reason: `${reason}; unless one does, it is replaced by that of ${witness}` };
}

function fileOf({ published, observed }: Sources, name: string): CorosyncConfig | undefined {
  const { config, version = 0 } = observed.nodes.get(name) ?? {};
  if (config === "Foreign") return undefined;
  return version === published?.version && !isAhead(published, observed, name) ? published.config : config;
}

function runs(sources: Sources, name: string, file: CorosyncConfig): boolean {
  return isSameFile(file, fileOf(sources, name));
}

/** Whether a second host or the objects agree with a host's file. One host must not set the votes of the others. */
function isConfirmed(sources: Sources, file: CorosyncConfig): boolean {
  const { desired, observed } = sources;
  const others = desired.nodes.filter(({ name }) => !runs(sources, name, file));
  if (desired.nodes.length - others.length > 1) return true;
  if (!others.some(({ name, leaving }) => leaving === undefined && observed.nodes.get(name)?.running)) return true;
  const specified = declared(sources);
  return isLinkChange(sources, file) || (!("step" in specified) && isSameFile(file, specified));
}

/** Whether a file is the published one, or a step from its addresses to those that the objects specify. */
function isLinkChange({ published, desired }: Sources, file: CorosyncConfig): boolean {
  if (published === undefined) return false;
  const withoutLinks = (config: CorosyncConfig) => ({
    ...config,
    links: [],
    nodes: config.nodes.map((node) => ({ ...node, addresses: [] })),
  });
  const knownOf = (name: string) => [
    ...published.config.nodes.flatMap((node) => (node.name === name ? node.addresses : [])),
    ...desired.links.flatMap(({ addresses }) => addresses.get(name) ?? []),
  ];
  const hasKnownAddresses = file.nodes.every(({ name, addresses }) =>
    addresses.every(({ address }) => knownOf(name).some((known) => known.address === address)),
  );
  return hasKnownAddresses && sameConfig(withoutLinks(file), withoutLinks(published.config));
}

/** The corosync.conf that the objects specify for the hosts that are members, or may be. */
function declared({ desired, observed: { membership, nodes: hosts } }: Sources): CorosyncConfig | Step {
  const nodes = desired.nodes.filter(
    ({ name, nodeId, leaving }) => membership?.has(nodeId) || (leaving === undefined && hosts.get(name)?.running),
  );
  const omitted = [...(membership ?? [])].find((id) => !nodes.some(({ nodeId }) => nodeId === id));
  if (omitted !== undefined)
    return {
      step: "WaitForNodes",
      reason: `node ${omitted} is a member; apply its ClusterNode, or power the host off`,
    };
  const incomplete = nodes.find(({ name }) => !isComplete(desired, name));
  if (incomplete !== undefined || nodes.length === 0)
    return { step: "WaitForAgents", reason: incomplete?.notReady ?? "no host reports a running corosync" };
  if (desired.settingsHeld !== undefined) return { step: "WaitForSettings", reason: desired.settingsHeld };
  const config = configOf(desired, nodes);
  const qdevice = desired.qdevice && deviceFor(desired.qdevice, config.nodes);
  return qdevice === undefined || "problem" in qdevice ? config : { ...config, qdevice };
}

/** Compares without the host names of addresses, which corosync.conf does not contain. */
function isSameFile(one: CorosyncConfig, other: CorosyncConfig | undefined): boolean {
  const written = (config: CorosyncConfig) => ({
    ...config,
    nodes: config.nodes.map((node) => ({
      ...node,
      addresses: node.addresses.map(({ link, address }) => ({ link, address })),
    })),
  });
  return other !== undefined && sameConfig(written(one), written(other));
}
