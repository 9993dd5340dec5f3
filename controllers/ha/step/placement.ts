/**
 * Chooses the node of a guest. Small rules follow each other, and each one decides or leaves fewer candidates. Their
 * order is the policy.
 */
import { named } from "../../../lib/named.ts";
import { dataOn, hasNewest, rankOn } from "./data.ts";
import type { GuestRecord } from "./types.ts";
import { countedNodes } from "./usage.ts";
import { canGuard, type World } from "./world.ts";

/**
 * Why a place is looked for.
 *
 * - `stay`: it runs, and moves only where a rule wants it.
 * - `start`: it is about to start, and another node may be better.
 * - `recover`: its node is fenced, or lacks its data.
 * - `retry`: it did not start where it is.
 */
export type Purpose = "stay" | "start" | "recover" | "retry";

/** What keeps a guest from a node. */
export type Objection =
  | "NotOnline"
  | "WatchdogUnavailable"
  | "NotAllowed"
  | "CannotStart"
  | "FailedThere"
  | "NoStorage"
  | "StorageFailed"
  | "NoCopy"
  | "DataTooOld"
  | "ForcedElsewhere"
  | "Cordoned"
  | "MustStayApart";

/** `OlderData` and `LessPreferred` are possible too, when no better node is left. */
export type NodeVerdict = Objection | "OlderData" | "LessPreferred" | "Possible";

export interface Placement {
  /** Undefined: no node may have it. */
  readonly node: string | undefined;
  /** For each node of the view. */
  readonly verdicts: () => ReadonlyMap<string, NodeVerdict>;
}

/** What placement looks at of a guest's record. A new guest has the node "". */
type Placed = Pick<GuestRecord, "node" | "home" | "triedNodes" | "crashed">;

/** The one choice of a node: for new guests, for the CRM, and for the plugin's explanations. */
export function place(id: string, record: Placed, purpose: Purpose, world: World): Placement {
  const verdictOn = (node: string, { newest, preferred }: Shortlist): NodeVerdict => {
    const objection = objectionTo(node, id, record, purpose, world);
    if (objection !== undefined) return objection;
    if (purpose === "retry" && record.triedNodes.includes(node)) return "FailedThere";
    if (keepApart(id, [node], world).length === 0) return "MustStayApart";
    if (!newest.some(({ nodes }) => nodes.includes(node))) return "OlderData";
    return preferred.includes(node) ? "Possible" : "LessPreferred";
  };
  return {
    node: choose(id, record, purpose, world),
    verdicts: () => {
      const list = shortlist(id, record, purpose, world);
      return new Map(Object.keys(world.view.nodes).map((node) => [node, verdictOn(node, list)]));
    },
  };
}

function choose(id: string, record: Placed, purpose: Purpose, world: World): string | undefined {
  const { node: current, home, triedNodes } = record;
  const mayStay = purpose === "stay" && world.placeable.includes(current);
  // Between the choice of a copy and the start, a move would send nothing, and would choose other data.
  if (mayStay && (isFree(id, record, world) || !hasNewest(id, current, world))) return current;
  const { newest, preferred } = shortlist(id, record, purpose, world);
  const [best] = newest;
  if (best === undefined) return undefined;
  if (mayStay && !mayFailBack(id, world) && newest.some(({ nodes }) => nodes.includes(current))) return current;
  if (purpose === "retry" && best.nodes.every((node) => triedNodes.includes(node))) return current;
  const candidates = keepTogether(id, preferred, world);
  if (purpose !== "retry" && home !== undefined && candidates.includes(home)) return home;
  if (mayStay && candidates.includes(current)) return current;
  return world.loads.best(id, spreadOut(id, candidates, world));
}

interface Shortlist {
  /** The allowed nodes with the newest data that can be had. */
  readonly newest: readonly PriorityClass[];
  /** The most preferred of those. */
  readonly preferred: readonly string[];
}

/** Data come before preferences: a failback reaches the preferred node later, without loss. */
function shortlist(id: string, record: Placed, purpose: Purpose, world: World): Shortlist {
  const allowed = onlineClasses(id, record, purpose, world);
  const open = (nodes: readonly string[]): readonly string[] =>
    keepApart(id, purpose === "retry" ? nodes.filter((node) => !record.triedNodes.includes(node)) : nodes, world);
  const least = isSent(id, record, purpose, world)
    ? []
    : open(allowed.flatMap(({ nodes }) => nodes)).map((node) => rankOn(id, node, world));
  const isNewest = (node: string) => least.every((rank) => rankOn(id, node, world) >= rank);
  const newest = allowed
    .map(({ priority, nodes }) => ({ priority, nodes: nodes.filter(isNewest) }))
    .filter(({ nodes }) => nodes.length > 0);
  // Keep-apart rules may leave no node of the best class. A preference is no reason to stay down when other nodes are
  // allowed.
  const classes = (world.policy.apartBeforePreference ? newest : newest.slice(0, 1)).map(({ nodes }) => open(nodes));
  // A cordon counts more than a preference, and less than data or downtime.
  const uncordoned = classes.map((nodes) => nodes.filter((node) => !isCordonedFor(record, node, world)));
  return { newest, preferred: [...uncordoned, ...classes].find((nodes) => nodes.length > 0) ?? [] };
}

/** No rule applies to the guest, and it has no home to return to. */
function isFree(id: string, record: Placed, world: World): boolean {
  const { preference, together, apart } = world.rules;
  return record.home === undefined && !preference.has(id) && !together.has(id) && !apart.has(id);
}

export interface PriorityClass {
  readonly priority: number;
  readonly nodes: readonly string[];
}

/** The nodes without an objection, by priority, the best class first. Empty classes are left out. */
export function onlineClasses(id: string, record: Placed, purpose: Purpose, world: World): PriorityClass[] {
  const allowed = world.placeable.filter((node) => objectionTo(node, id, record, purpose, world) === undefined);
  const priorities = world.rules.preference.get(id)?.nodes ?? {};
  return [...Map.groupBy(allowed, (node) => named(priorities, node) ?? -1)]
    .map(([priority, nodes]) => ({ priority, nodes }))
    .sort((a, b) => b.priority - a.priority);
}

function isCordonedFor(record: Placed, node: string, world: World): boolean {
  return node !== record.node && named(world.view.nodes, node)?.cordoned === true;
}

/**
 * All objections but those that depend on other guests. A cordoned node takes only guests that cannot stay where they
 * are.
 */
function objectionTo(node: string, id: string, record: Placed, purpose: Purpose, world: World): Objection | undefined {
  const objection = obstacleOn(node, id, record, purpose, world);
  if (objection !== undefined || !isCordonedFor(record, node, world)) return objection;
  const canStay = (purpose === "stay" || purpose === "start") && world.placeable.includes(record.node);
  return canStay || record.node === "" ? "Cordoned" : undefined;
}

function obstacleOn(node: string, id: string, record: Placed, purpose: Purpose, world: World): Objection | undefined {
  if (!world.placeable.includes(node)) return "NotOnline";
  const preference = world.rules.preference.get(id);
  if (preference?.strict === true && named(preference.nodes, node) === undefined) return "NotAllowed";
  // A node whose watchdog cannot be armed, or that lost a storage, keeps the guests that run there, and gets no others.
  if (purpose === "stay" && node === record.node) return undefined;
  if (!canGuard(world, node)) return "WatchdogUnavailable";
  const { unfitNodes, oldestData = 0, forcedTo } = named(world.view.guests, id) ?? {};
  // What its own node lacks may come a moment after a boot. Only a failed start takes the guest from there.
  if (node !== record.node && unfitNodes?.includes(node) === true) return "CannotStart";
  // A failback does not undo the move after a crash.
  const avoidsCrashes = record.crashed === true && (purpose === "stay" || purpose === "start");
  if (node !== record.node && avoidsCrashes && record.triedNodes.includes(node)) return "FailedThere";
  if (purpose === "recover" && forcedTo !== undefined && node !== forcedTo) return "ForcedElsewhere";
  const data = dataOn(id, node, world);
  if (data === undefined || data.is === "Newest") return undefined;
  if (data.is === "NoStorage" || data.is === "StorageFailed") return data.is;
  if (isSent(id, record, purpose, world)) return undefined;
  if (data.is !== "Older") return data.is;
  return data.time >= oldestData || node === forcedTo ? undefined : "DataTooOld";
}

/**
 * The node that the guest leaves has its newest data, and sends them to wherever the guest goes. A fenced one can't.
 */
function isSent(id: string, { node }: Placed, purpose: Purpose, world: World): boolean {
  return purpose !== "recover" && hasNewest(id, node, world);
}

/** Leaves out nodes with a guest that it must be apart from. A moving guest counts on both of its nodes. */
export function keepApart(id: string, candidates: readonly string[], world: World): readonly string[] {
  const set = world.policy.apartHoldsForSets ? (world.rules.together.get(id) ?? []) : [];
  const partners = [id, ...set].flatMap((member) => world.rules.apart.get(member) ?? []);
  const taken = new Set(partners.flatMap((partner) => placesOf(partner, world)));
  return taken.size === 0 ? candidates : candidates.filter((node) => !taken.has(node));
}

/**
 * Keeps only the node that has most of the guests that it must be with. A moving guest counts on its target. Of equal
 * nodes, the first by name.
 */
function keepTogether(id: string, candidates: readonly string[], world: World): readonly string[] {
  const partners = world.rules.together.get(id);
  if (!partners) return candidates;
  const count = new Map<string, number>();
  for (const partner of partners) {
    const node = placesOf(partner, world).at(-1);
    if (node !== undefined && candidates.includes(node)) count.set(node, (count.get(node) ?? 0) + 1);
  }
  const most = Math.max(0, ...count.values());
  const best = [...count]
    .filter(([, n]) => n === most)
    .map(([node]) => node)
    .sort()[0];
  return best === undefined ? candidates : [best];
}

/**
 * Leaves out nodes in places that have too many of the guests that it is spread with. Some node always stays: spreading
 * is a wish. A moving guest counts on its target.
 */
export function spreadOut(id: string, candidates: readonly string[], world: World): readonly string[] {
  let nodes = candidates;
  for (const { guests, places, maxSkew } of world.rules.spread.get(id) ?? []) {
    const count = new Map(nodes.map((node) => [named(places, node), 0]));
    for (const guest of guests) {
      const node = guest === id ? undefined : placesOf(guest, world).at(-1);
      const place = node === undefined ? undefined : named(places, node);
      const known = count.get(place);
      if (node !== undefined && known !== undefined) count.set(place, known + 1);
    }
    const least = Math.min(...count.values());
    nodes = nodes.filter((node) => (count.get(named(places, node)) ?? 0) < least + maxSkew);
  }
  return nodes;
}

/**
 * The nodes on which the guest counts: its node, then its target while it moves. None while it has no place. A guest
 * without HA is in nobody's way.
 */
export function placesOf(id: string, world: World): readonly string[] {
  const record = world.guests.get(id);
  return record && !record.withoutHa ? countedNodes(record) : [];
}

function mayFailBack(id: string, world: World): boolean {
  return (named(world.view.guests, id)?.failback ?? true) && (world.rules.preference.get(id)?.failback ?? true);
}
