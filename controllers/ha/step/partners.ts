/** Narrows a guest's candidate nodes by the HARules between guests: Apart, Together and spread. */
import { named } from "../../../lib/named.ts";
import { isDone } from "./answers.ts";
import { countedNodes } from "./usage.ts";
import type { World } from "./world.ts";

/**
 * The nodes that a guest occupies for affinity rules: its node, then its target while it moves. Empty for guests that
 * are stopped, await placement or have no HA.
 */
export function placesOf(id: string, world: World): readonly string[] {
  const record = world.guests.get(id);
  return record && !record.withoutHa ? countedNodes(record) : [];
}

/** Excludes nodes with a guest that an HARule keeps apart from this one. A moving guest occupies both its nodes. */
export function keepApart(id: string, candidates: readonly string[], world: World): readonly string[] {
  const set = world.rules.together.get(id) ?? [];
  const partners = [id, ...set].flatMap((member) => world.rules.apart.get(member) ?? []);
  const taken = new Set(partners.flatMap((partner) => placesOf(partner, world)));
  return taken.size === 0 ? candidates : candidates.filter((node) => !taken.has(node));
}

/** Whether a guest that is kept apart from this one is moving off the node, so that this one need not move too. */
export function isLeftByPartner(id: string, node: string, world: World): boolean {
  const leaves = ([from, to]: readonly string[]) => from === node && to !== undefined;
  const partners = world.rules.apart.get(id) ?? [];
  return partners.some((partner) => leaves(placesOf(partner, world)));
}

/** The guests that are kept together with this one. A running guest follows a failed partner only once that runs. */
export function partnersOf(id: string, isRunning: boolean, world: World): readonly string[] {
  const partners = world.rules.together.get(id) ?? [];
  if (!isRunning) return partners;
  return partners.filter((partner) => {
    const record = world.guests.get(partner);
    return record?.triedNodes.length === 0 || (record?.state === "Started" && isDone(record));
  });
}

/**
 * Narrows the candidates to the node with the most guests that an HARule keeps together with this one, breaking ties by
 * name. A moving guest counts on its target.
 */
export function keepTogether(
  partners: readonly string[],
  candidates: readonly string[],
  world: World,
): readonly string[] {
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
 * Excludes nodes in topology domains where the guest would exceed a spread rule's `maxSkew`. Spreading is best effort,
 * so a candidate always remains. A moving guest counts on its target.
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
