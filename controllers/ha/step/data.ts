/** Queries about a guest's disk data on each node. */
import type { ChosenData, NodeData } from "../../../crds/index.ts";
import { named } from "../../../lib/named.ts";
import { isOnline, type World } from "./world.ts";

/** The state of the guest's data on the node. Undefined if the guest has no local disks. */
export function dataOn(id: string, node: string, world: World): NodeData | undefined {
  return named(named(world.view.guests, id)?.data ?? {}, node);
}

/** Whether the guest can start on the node without losing data. */
export function hasNewest(id: string, node: string, world: World): boolean {
  return rankOn(id, node, world) === Infinity;
}

/** Ranks the guest's data on the node. Higher is newer: Infinity is the newest data, and -1 is no usable data. */
export function rankOn(id: string, node: string, world: World): number {
  if (named(world.view.guests, id)?.data === undefined) return Infinity;
  const data = dataOn(id, node, world);
  return data !== undefined && "rank" in data ? data.rank : -1;
}

/** The `command.data` that permits a start from the node's outdated copy. Undefined if it has no outdated copy. */
export function chosenOn(id: string, node: string, world: World): ChosenData | undefined {
  const data = dataOn(id, node, world);
  return data?.is === "Older" ? data.chosen : undefined;
}

/** The node with the most recent data of a guest, of those whose agent can send them. It may be in maintenance. */
export function bestHolder(id: string, world: World, except?: string): string | undefined {
  const nodes = Object.keys(named(world.view.guests, id)?.data ?? {})
    .sort()
    .filter((node) => node !== except && isOnline(world, node) && named(world.view.nodes, node)?.agentAlive);
  const highest = Math.max(0, ...nodes.map((node) => rankOn(id, node, world)));
  return nodes.find((node) => rankOn(id, node, world) === highest);
}

/** The node in `status.lastNodeName` refuses a copy even if its disks are outdated: it would count as the newest. */
export function refusesCopy(node: string, ranOn: string, own: NodeData | undefined): boolean {
  return node === ranOn || (own?.is === "Older" && own.isOutdated === true);
}

/** Whether a failover away from `bound` can send `target` a copy that the guest may start from without consent. */
export function canReceiveCopy(id: string, bound: string, target: string, world: World): boolean {
  const { ranOn = bound, oldestData = 0, isLimitedByPause, forcedTo } = named(world.view.guests, id) ?? {};
  const holder = bestHolder(id, world, hasNewest(id, bound, world) ? bound : undefined);
  const refuses = refusesCopy(target, ranOn, dataOn(id, target, world));
  if (holder === undefined || refuses || forcedTo !== undefined) return false;
  const copy = dataOn(id, holder, world);
  if (copy?.is !== "Older") return copy?.is === "Newest";
  return !isLimitedByPause && copy.time >= oldestData && copy.rank > rankOn(id, target, world);
}

/** The `bestHolder`, if its disks have all of the guest's writes. */
export function holderOfNewest(id: string, world: World): string | undefined {
  const node = bestHolder(id, world);
  return node !== undefined && hasNewest(id, node, world) ? node : undefined;
}
