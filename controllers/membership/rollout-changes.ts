/** Finds the next single change to corosync.conf. `rollout.ts` decides whether it may be published. Pure. */
import { counted } from "../counted.ts";
import {
  type ConfigAddress,
  type ConfigNode,
  type CorosyncConfig,
  neededVotes,
  normalize,
  presentVotes,
  sameConfig,
  totalVotes,
} from "./corosync-config.ts";
import { deviceFor } from "./qdevice.ts";
import { removeLostNodes } from "./rollout-lost-nodes.ts";
import {
  type Desired,
  type DesiredLink,
  type DesiredNode,
  type Observed,
  type Published,
  REFUSED_FOR_MS,
  type Step,
} from "./rollout-types.ts";

/** One step of a corosync.conf rollout. A step without `config` or `admitted` only waits, and `reason` explains why. */
export interface Change extends Step {
  readonly config?: CorosyncConfig;
  readonly admitted?: readonly string[];
  readonly addedLinks?: readonly number[];
}

const STABLE: Change = { step: "Stable", reason: "all members run what the objects ask for" };

/**
 * Picks the next single change to corosync.conf: removals of nodes first, then cluster-wide settings, then joins. A
 * change that has to wait does not block later ones.
 */
export function nextChange(published: Published, desired: Desired, observed: Observed): Change {
  const { config } = published;
  // The QDevice is out by the time that nodes or votes change, so judge these changes without it.
  const { qdevice: _, ...plain } = config;
  const mayLeave = ({ name }: ConfigNode) =>
    isLeaving(desired, name) && desired.nodes.find((node) => node.name === name)?.leaving?.neededBy === undefined;
  const isStuck = config.nodes.some(mayLeave) && !staysQuorate(config, plain, observed);
  const removal = isStuck ? removeLostNodes(config, desired, observed) : undefined;
  if (removal !== undefined) return held(removal, published, observed);
  const changes = [
    ...config.nodes
      .filter(({ name }) => isLeaving(desired, name))
      .map((node) => leave({ ...published, config: plain }, desired, observed, node)),
    ...(refusedLinks(config, desired) ?? [settings(config, desired), links(config, desired, observed)]),
    votes(plain, desired, observed),
    ...desired.nodes.filter((node) => isNew(config, node)).map((node) => join(plain, desired, observed, node)),
  ]
    .filter((change) => change !== undefined)
    .map((change) => held(change, published, observed));
  const possible = changes.find((change) => change.config !== undefined || change.admitted !== undefined);
  const device = qdevice(config, desired, observed, possible);
  return (device && held(device, published, observed)) ?? possible ?? changes[0] ?? STABLE;
}

/** Postpones a change of corosync.conf that was recently reverted or would end the quorum. Others pass unchanged. */
function held(change: Change, { config: now, refused }: Published, observed: Observed): Change {
  if (change.config === undefined) return change;
  const { step, node, reason } = change;
  if (
    refused !== undefined &&
    observed.publishedForMs < REFUSED_FOR_MS &&
    sameConfig(refused.config, normalize(change.config))
  ) {
    const minutes = Math.ceil((REFUSED_FOR_MS - observed.publishedForMs) / 60_000);
    const again = `it is tried again in ${minutes} min, or when something else changes`;
    return { step: "Reverted", node: refused.node, reason: `${step} was reverted: ${refused.reason}; ${again}` };
  }
  if (staysQuorate(now, change.config, observed)) return change;
  const why = "held, because the nodes that are there would no longer be a majority; bring the missing ones back first";
  return { step, ...(node === undefined ? {} : { node }), reason: `${reason}: ${why}` };
}

/** Whether the current corosync members would still have enough votes for quorum under the configuration `next`. */
function staysQuorate(now: CorosyncConfig, next: CorosyncConfig, { membership }: Observed): boolean {
  const isMember = ({ nodeId }: ConfigNode) => membership?.has(nodeId) ?? false;
  // Count the QDevice's votes only when they are proven: the cluster is quorate, but its nodes alone would not be.
  const deviceVotes = presentVotes(now, isMember) < neededVotes(now) ? (now.qdevice?.votes ?? 0) : 0;
  const deviceStays = next.qdevice !== undefined && next.qdevice.votes === deviceVotes;
  return presentVotes(next, isMember) + (deviceStays ? deviceVotes : 0) >= neededVotes(next);
}

function isLeaving(desired: Desired, name: string): boolean {
  const node = desired.nodes.find((each) => each.name === name);
  return node === undefined ? desired.keepsUndeclared !== true : node.leaving !== undefined;
}

function isNew(config: CorosyncConfig, node: DesiredNode): boolean {
  return node.leaving === undefined && !config.nodes.some(({ name }) => name === node.name);
}

/** The next step of removing a node: lower its votes to 0, stop its corosync, then drop it from corosync.conf. */
function leave(published: Published, desired: Desired, observed: Observed, node: ConfigNode): Change {
  const { config, admitted } = published;
  const { name, nodeId } = node;
  // A force-deleted ClusterNode is missing from `desired`, so it has no recorded obstacles to its removal.
  const leaving = desired.nodes.find((one) => one.name === name)?.leaving ?? {};
  const step = { step: "Leave", node: name };
  if (leaving.neededBy !== undefined) return { ...step, reason: leaving.neededBy };
  if (config.nodes.length === 1) return { ...step, reason: `${name} is the last node; delete the Cluster to end it` };
  if (node.votes > 0) {
    const fewer = withVotes(config, name, node.votes - 1);
    if (totalVotes(fewer) === 0) return { ...step, reason: `${name} has the last vote; give another node votes first` };
    return { ...step, reason: `${name} loses a vote`, config: fewer };
  }
  if (admitted.includes(name)) {
    return { ...step, reason: `corosync of ${name} stops`, admitted: admitted.filter((one) => one !== name) };
  }
  // Keep a node in corosync.conf while it is a running member. Hosts reload the file one by one, and while only some of
  // them accept the node's packets, the cluster can lose quorum.
  if (observed.membership?.has(nodeId)) {
    const remedy = observed.nodes.get(name)?.alive
      ? "if this lasts, stop its guests, or power the host off"
      : "its agent is silent, so power the host off";
    return { ...step, reason: `waiting for corosync of ${name} to stop; ${remedy}` };
  }
  if (leaving.notOff !== undefined) return { ...step, reason: leaving.notOff };
  const nodes = config.nodes.filter((one) => one.name !== name);
  return { ...step, reason: `${name} is taken out of the configuration`, config: { ...config, nodes } };
}

/**
 * Keeps an edit of the Cluster's corosync links and settings from being applied in part.
 * @returns a waiting step if a node that stays in the cluster lacks an address on some link; otherwise undefined
 */
function refusedLinks(config: CorosyncConfig, desired: Desired): Change[] | undefined {
  const staying = config.nodes.filter(({ name }) => !isLeaving(desired, name));
  for (const { number, addresses } of desired.links) {
    const without = staying.find(({ name }) => !addresses.has(name))?.name;
    if (without === undefined) continue;
    const reason = `link ${number} changes when every node has an address on it; ${without} has none, so no link or setting changes`;
    return [{ step: "ChangeLink", node: without, reason }];
  }
  return undefined;
}

function settings(config: CorosyncConfig, desired: Desired): Change | undefined {
  const step = "ChangeSettings";
  const { tokenMilliseconds, tokenCoefficientMilliseconds, realtime, cryptoBlockedBy } = desired;
  const { cipher, hash } = cryptoBlockedBy === undefined ? desired : config;
  const links = config.links.map(({ number, priority }) => ({
    number,
    priority: desired.links.find((link) => link.number === number)?.priority ?? priority,
  }));
  const { tuning: _, ...untuned } = config;
  const kept = desired.dropsTuning ? untuned : config;
  const next = { ...kept, cipher, hash, tokenMilliseconds, tokenCoefficientMilliseconds, realtime, links };
  if (JSON.stringify(next) !== JSON.stringify(config)) {
    if (desired.settingsHeld !== undefined) return { step, reason: desired.settingsHeld };
    return { step, reason: "settings of the whole cluster change", config: next };
  }
  const waits = cipher !== desired.cipher || hash !== desired.hash;
  return waits ? { step, reason: cryptoBlockedBy ?? "" } : undefined;
}

/**
 * The next change to corosync's links (networks). Corosync cannot change a link's addresses, so the link is dropped and
 * added again. If no other link can carry the traffic meanwhile, a temporary one is added first.
 */
function links(config: CorosyncConfig, desired: Desired, observed: Observed): Change | undefined {
  const present = config.links.map(({ number }) => number);
  const isComplete = ({ addresses }: DesiredLink) => config.nodes.every(({ name }) => addresses.has(name));
  const usable = desired.links.filter(isComplete);
  const added = usable.find(({ number }) => !present.includes(number));
  if (added) return addLink(config, added, added.number, "AddLink", `link ${added.number} is added`);
  const moved = usable.find((link) => isMoved(config, link));
  if (moved) {
    const others = present.filter((number) => number !== moved.number);
    const reason = `link ${moved.number} moves to other addresses`;
    const mayAllBeDown = others.every((other) => desired.links.some((link) => link.number === other && link.optional));
    const spare = spareLink(config);
    if (spare === undefined || !mayAllBeDown || others.some((other) => connectsAllMembers(config, other, observed)))
      return dropLink(config, moved.number, others, observed, "MoveLink", reason);
    return addLink(config, moved, spare, "MoveLink", `${reason}; meanwhile link ${spare} carries the traffic`);
  }
  const incomplete = desired.links.find(
    (link) => !isComplete(link) && (!present.includes(link.number) || isMoved(config, link)),
  );
  if (incomplete) {
    const without = config.nodes.find(({ name }) => !incomplete.addresses.has(name));
    const reason = `link ${incomplete.number} changes when every node has an address on it; ${without?.name} has none`;
    return { step: "ChangeLink", ...(without ? { node: without.name } : {}), reason };
  }
  const dropped = present.find((number) => !desired.links.some((link) => link.number === number));
  if (dropped === undefined) return undefined;
  const others = present.filter((number) => number !== dropped);
  return dropLink(config, dropped, others, observed, "RemoveLink", `link ${dropped} is removed`);
}

function isMoved(config: CorosyncConfig, { number, addresses }: DesiredLink): boolean {
  return config.nodes.some((node) => {
    const now = node.addresses.find(({ link }) => link === number)?.address;
    const then = addresses.get(node.name)?.address;
    return now !== undefined && then !== undefined && now !== then;
  });
}

/** A free number for a temporary link. */
export function spareLink({ links }: CorosyncConfig): number | undefined {
  return [7, 6, 5, 4, 3, 2, 1, 0].find((spare) => !links.some(({ number }) => number === spare));
}

/** Adds or replaces the link `number`. */
export function withLink(config: CorosyncConfig, { priority, addresses }: DesiredLink, number: number): CorosyncConfig {
  const rest = withoutLink(config, number);
  const nodes = rest.nodes.map((node) => {
    const found = addresses.get(node.name);
    return found === undefined ? node : { ...node, addresses: [...node.addresses, { link: number, ...found }] };
  });
  return { ...config, links: [...rest.links, { number, priority }], nodes };
}

function withoutLink(config: CorosyncConfig, number: number): CorosyncConfig {
  const nodes = config.nodes.map((node) => ({
    ...node,
    addresses: node.addresses.filter(({ link }) => link !== number),
  }));
  return { ...config, links: config.links.filter((link) => link.number !== number), nodes };
}

function addLink(config: CorosyncConfig, link: DesiredLink, number: number, step: string, reason: string): Change {
  return { step, reason, config: withLink(config, link, number), addedLinks: [number] };
}

function connectsAllMembers(config: CorosyncConfig, link: number, { membership, nodes }: Observed): boolean {
  const members = config.nodes.filter(({ nodeId }) => membership?.has(nodeId));
  return members.length < 2 || members.every(({ name }) => nodes.get(name)?.linksUp.has(link));
}

function dropLink(
  config: CorosyncConfig,
  number: number,
  others: readonly number[],
  observed: Observed,
  step: string,
  reason: string,
): Change {
  if (!others.some((other) => connectsAllMembers(config, other, observed))) {
    return {
      step,
      reason: `${reason} as soon as another link reaches all members; repair link ${others.join(" or ")} first`,
    };
  }
  return { step, reason, config: withoutLink(config, number) };
}

/** Changes one node's votes by one. Only present members gain votes: an absent node's would just raise the quorum. */
function votes(config: CorosyncConfig, desired: Desired, observed: Observed): Change | undefined {
  const desiredVotes = (name: string) =>
    desired.nodes.find((node) => node.name === name && node.leaving === undefined)?.votes;
  const isMember = ({ nodeId }: ConfigNode) => observed.membership?.has(nodeId) ?? false;
  const more = config.nodes.find((node) => node.votes < (desiredVotes(node.name) ?? 0) && isMember(node));
  const fewer = config.nodes.find((node) => node.votes > (desiredVotes(node.name) ?? node.votes));
  const node = more ?? fewer;
  if (node === undefined) return undefined;
  const next = withVotes(config, node.name, node.votes + (node === more ? 1 : -1));
  // Refuse specs that give every node 0 votes: the rollout would stall with an arbitrary node holding the last one.
  const endsWithNone = !desired.nodes.some(({ leaving, votes }) => leaving === undefined && votes > 0);
  if (endsWithNone || totalVotes(next) === 0)
    return { step: "ChangeVotes", node: node.name, reason: "no node would have a vote; give at least one node a vote" };
  return {
    step: "ChangeVotes",
    node: node.name,
    reason: `${node.name} gets ${counted(desiredVotes(node.name) ?? 0, "vote")}`,
    config: next,
  };
}

function withVotes(config: CorosyncConfig, name: string, votes: number): CorosyncConfig {
  return { ...config, nodes: config.nodes.map((node) => (node.name === name ? { ...node, votes } : node)) };
}

/** A node joins without a vote. It gets its votes when it is a member. */
function join(config: CorosyncConfig, desired: Desired, observed: Observed, node: DesiredNode): Change {
  const step = { step: "Join", node: node.name };
  if (node.notReady !== undefined) return { ...step, reason: node.notReady };
  const missing = config.nodes.find(
    ({ nodeId, name }) => !isLeaving(desired, name) && !observed.membership?.has(nodeId),
  );
  if (missing) return { ...step, reason: `${node.name} joins when all nodes are members; ${missing.name} is not` };
  const addresses: ConfigAddress[] = [];
  for (const { number } of config.links) {
    const found = desired.links.find((link) => link.number === number)?.addresses.get(node.name);
    if (found === undefined) return { ...step, reason: `${node.name} has no address on link ${number}` };
    addresses.push({ link: number, ...found });
  }
  const nodes = [...config.nodes, { name: node.name, nodeId: node.nodeId, votes: 0, addresses }];
  return { ...step, reason: `${node.name} is made known to the members`, config: { ...config, nodes } };
}

/**
 * The votes of the QDevice depend on the nodes. So it is removed before nodes or votes change, and added again
 * afterwards.
 */
function qdevice(
  config: CorosyncConfig,
  desired: Desired,
  observed: Observed,
  possible: Change | undefined,
): Change | undefined {
  const wanted = desired.qdevice === undefined ? undefined : deviceFor(desired.qdevice, config.nodes);
  if (config.qdevice !== undefined) {
    const settled =
      wanted !== undefined && !("problem" in wanted) && JSON.stringify(wanted) === JSON.stringify(config.qdevice);
    const countsChange = possible !== undefined && ["Leave", "Join", "ChangeVotes"].includes(possible.step);
    if (settled && !countsChange) return undefined;
    const { qdevice: _, ...without } = config;
    return {
      step: "SuspendQDevice",
      reason: "the QDevice is out while nodes, votes or its settings change",
      config: without,
    };
  }
  if (wanted === undefined || possible !== undefined) return undefined;
  const step = "AddQDevice";
  if ("problem" in wanted) return { step, reason: wanted.message };
  if (desired.qdevice?.held !== undefined) return { step, reason: desired.qdevice.held };
  const unsettled = config.nodes.find(
    ({ name, nodeId }) => isLeaving(desired, name) || !observed.membership?.has(nodeId),
  );
  if (unsettled)
    return {
      step,
      node: unsettled.name,
      reason: `the QDevice is added when all nodes are members and stay; ${unsettled.name} does not`,
    };
  return { step, reason: "the QDevice gets its votes", config: { ...config, qdevice: wanted } };
}
