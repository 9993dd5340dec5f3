/** Chooses the node of a guest. Small rules follow each other, and each one decides or leaves fewer candidates. Their order is the policy. */
import { named } from "../../../lib/named.ts";
import type { GuestRecord, GuestView } from "./types.ts";
import { countedNodes } from "./usage.ts";
import { canGuard, type World } from "./world.ts";

/**
 * Why a place is looked for.
 *
 * - `stay`: it runs, and moves only where a rule wants it.
 * - `start`: it is about to start, and another node may be better.
 * - `recover`: its node is fenced.
 * - `retry`: it did not start where it is.
 */
export type Purpose = "stay" | "start" | "recover" | "retry";

export interface Placement {
  readonly node: string | undefined;
  /** The rule that decided, for people. */
  readonly reason: string;
}

/** @returns the node for the guest, or none with the reason when no online node may have it. */
export function place(id: string, record: GuestRecord, purpose: Purpose, world: World): Placement {
  const current = record.node;
  if (purpose === "stay" && isFree(id, record, world) && world.placeable.includes(current))
    return { node: current, reason: "AllowedHere" };
  // Once it has been told to start, it is not moved for its data.
  const seeksData = purpose !== "stay" && !isSent(id, record, purpose, world);
  const allowed = onlineClasses(id, record, purpose, world);
  const classes = seeksData ? losingNothing(id, allowed, world) : allowed;
  let candidates = classes[0]?.nodes ?? [];
  if (candidates.length === 0) return { node: undefined, reason: "NoAllowedNodeOnline" };

  if (purpose === "stay" && !mayFailBack(id, world) && classes.some((entry) => entry.nodes.includes(current))) {
    return { node: current, reason: "FailbackOff" };
  }
  const untried = (nodes: readonly string[]): readonly string[] =>
    purpose === "retry" ? nodes.filter((node) => !record.triedNodes.includes(node)) : nodes;
  if (untried(candidates).length === 0) return { node: current, reason: "AllNodesTried" };
  // Keep-apart rules may leave no node of the best class. A preference is no reason to stay down when other nodes are allowed.
  const considered = world.policy.apartBeforePreference ? classes : classes.slice(0, 1);
  const apart = considered.map(({ nodes }) => keepApart(id, untried(nodes), world)).find((nodes) => nodes.length > 0);
  if (apart === undefined) return { node: undefined, reason: "MustStayApart" };
  candidates = apart;
  candidates = keepTogether(id, candidates, world);
  if (seeksData) candidates = newestData(id, candidates, world);
  if (purpose !== "retry" && record.home !== undefined && candidates.includes(record.home)) {
    return { node: record.home, reason: "HomeAfterMaintenance" };
  }
  if (purpose === "stay" && candidates.includes(current)) return { node: current, reason: "AllowedHere" };
  return { node: world.loads.best(id, spreadOut(id, candidates, world)), reason: "LeastLoaded" };
}

/** No rule applies to the guest, and it has no home to return to. */
function isFree(id: string, record: GuestRecord, world: World): boolean {
  const { preference, together, apart } = world.rules;
  return record.home === undefined && !preference.has(id) && !together.has(id) && !apart.has(id);
}

export interface PriorityClass {
  readonly priority: number;
  readonly nodes: readonly string[];
}

/** The placeable nodes a guest may use, by priority, the best class first. Empty classes are left out. */
export function onlineClasses(id: string, record: GuestRecord, purpose: Purpose, world: World): PriorityClass[] {
  const times = dataTimes(id, world);
  const least = isSent(id, record, purpose, world) ? 0 : (named(world.view.guests, id)?.oldestData ?? 1);
  const hasDisks = (node: string) => times === undefined || (named(times, node) ?? -1) >= least;
  // A node whose watchdog cannot be armed, or that lost a storage, keeps the guests that run there, and gets no others.
  const keeps = (node: string) => purpose === "stay" && node === record.node;
  // A failback does not undo the move after a crash.
  const crashedOn = record.crashed && (purpose === "stay" || purpose === "start") ? record.triedNodes : [];
  const unfit = named(world.view.guests, id)?.unfitNodes ?? [];
  // Its own node has its newest data, and what it lacks may come a moment after a boot. Only a failed start takes the guest from there.
  const fits = (node: string) => node === record.node || !(unfit.includes(node) || crashedOn.includes(node));
  const placeable = world.placeable.filter(
    (node) => keeps(node) || (canGuard(world, node) && hasDisks(node) && fits(node)),
  );
  const preference = world.rules.preference.get(id);
  if (!preference) return placeable.length === 0 ? [] : [{ priority: 0, nodes: placeable }];
  const classes = new Map<number, string[]>();
  for (const node of placeable) {
    const priority = named(preference.nodes, node) ?? (preference.strict ? undefined : -1);
    if (priority === undefined) continue;
    const nodes = classes.get(priority);
    if (nodes) nodes.push(node);
    else classes.set(priority, [node]);
  }
  return [...classes].map(([priority, nodes]) => ({ priority, nodes })).sort((a, b) => b.priority - a.priority);
}

function dataTimes(id: string, world: World): GuestView["dataTimes"] {
  return named(world.view.guests, id)?.dataTimes;
}

/** The node that the guest leaves has its newest data, and sends it to wherever the guest goes. A fenced one can't. */
function isSent(id: string, { node }: GuestRecord, purpose: Purpose, world: World): boolean {
  const times = dataTimes(id, world);
  return times === undefined || (purpose !== "recover" && named(times, node) === Infinity);
}

/** A lost node may be back in time. A preference for others is no reason to lose what the guest wrote there. */
function losingNothing(id: string, classes: readonly PriorityClass[], world: World): readonly PriorityClass[] {
  const times = dataTimes(id, world);
  if (times === undefined) return classes;
  const whole = classes
    .map(({ priority, nodes }) => ({ priority, nodes: nodes.filter((node) => named(times, node) === Infinity) }))
    .filter(({ nodes }) => nodes.length > 0);
  return whole.length > 0 ? whole : classes;
}

/** Keeps the nodes with the newest copy. */
function newestData(id: string, candidates: readonly string[], world: World): readonly string[] {
  const times = dataTimes(id, world) ?? {};
  const newest = Math.max(...candidates.map((node) => named(times, node) ?? 0));
  return candidates.filter((node) => (named(times, node) ?? 0) === newest);
}

/** Leaves out nodes with a guest that it must be apart from. A moving guest counts on both of its nodes. */
export function keepApart(id: string, candidates: readonly string[], world: World): readonly string[] {
  const set = world.policy.apartHoldsForSets ? (world.rules.together.get(id) ?? []) : [];
  const partners = [id, ...set].flatMap((member) => world.rules.apart.get(member) ?? []);
  const taken = new Set(partners.flatMap((partner) => placesOf(partner, world)));
  return taken.size === 0 ? candidates : candidates.filter((node) => !taken.has(node));
}

/** Keeps only the node that has most of the guests that it must be with. A moving guest counts on its target. Of equal nodes, the first by name. */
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
 * Leaves out nodes in places that have too many of the guests that it is spread with. Some node always stays: spreading is a wish. A moving guest
 * counts on its target.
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

/** The nodes on which the guest counts: its node, then its target while it moves. None while it has no place. */
export function placesOf(id: string, world: World): readonly string[] {
  const record = world.guests.get(id);
  return record ? countedNodes(record) : [];
}

function mayFailBack(id: string, world: World): boolean {
  return (named(world.view.guests, id)?.failback ?? true) && (world.rules.preference.get(id)?.failback ?? true);
}
