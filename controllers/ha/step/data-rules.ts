/** State machine rules for a guest whose node is up, but lacks usable, current disks of the guest. */
import { isFurther } from "../../../crds/index.ts";
import { named } from "../../../lib/named.ts";
import type { Change } from "./change.ts";
import { bestHolder, chosenOn, dataOn, hasNewest, holderOfNewest, rankOn } from "./data.ts";
import { haEvent } from "./events.ts";
import type { Case } from "./guest-case.ts";
import { placeInFailover } from "./placement.ts";
import { isOnline, type World } from "./world.ts";

/** How long after a guest's move the target's DiskInventory may still lack its disks. */
const ARRIVAL_GRACE = 30_000;

/**
 * Sends a guest to `Recovery`, which chooses a new node, after its agent refused a start for lack of disk data. The
 * guest is not running, so its node need not be fenced.
 */
export function placeAgain({ id, record: { node }, view }: Case): Change {
  const events = [haEvent("guest.data.refused", id, { node, message: view.result?.message ?? "" })];
  return { events, to: "Recovery" };
}

/**
 * Sends a stopped guest to `Recovery` instead of starting it, if another node has disks from a later guest run. The
 * local agent sees only its own disks, and would start from the outdated ones.
 */
export function avoidOutdatedData({ id, record: { node }, view }: Case, world: World): Change | undefined {
  const data = dataOn(id, node, world);
  const isKnownStopped =
    !view.running && named(world.view.nodes, node)?.guests?.has(id) === false && isOnline(world, node);
  if (data?.is !== "Older" || !data.isOutdated || !isKnownStopped || view.requested !== "Started") return undefined;
  const events = [haEvent("guest.data.refused", id, { node, message: "another node has disks of a later run" })];
  return { events, to: "Recovery" };
}

/**
 * Withdraws the permission to start from an older copy, if newer data become reachable before the start. The guest may
 * be starting, so only its agent's refusal of the new command sends it to `Recovery`.
 */
export function reconsiderCopy({ id, record, view }: Case, world: World): Change | undefined {
  const { node, command, knownHolder } = record;
  if (command.data === undefined || command.data.newest || view.running || view.isForced) return undefined;
  const data = dataOn(id, node, world);
  const holder = bestHolder(id, world, node);
  if (holder === undefined || holder === knownHolder) return undefined;
  // A start that is converting the copy can hide it for a moment.
  const isAheadOfUnread = hasNewest(id, holder, world) || isFurther(chosenOn(id, holder, world) ?? {}, command.data);
  const isNewer =
    data?.is === "Older" ? rankOn(id, holder, world) > data.rank : data?.is === "StorageFailed" && isAheadOfUnread;
  return isNewer ? { reissuesCommand: true } : undefined;
}

/**
 * Begins the failover of a guest whose storage has failed, by stopping it; its agent then refuses to restart it. Does
 * nothing if no other node can run the guest with a loss that is allowed, since the storage may recover.
 */
export function leaveFailedStorage({ id, record, view }: Case, world: World): Change | undefined {
  const { node } = record;
  const data = dataOn(id, node, world);
  if (!view.running || data?.is !== "StorageFailed") return undefined;
  // Do not fail over a guest that is still healthy on a full pool: it would lose its unreplicated writes.
  if (data.isFull && !view.isUnready) return undefined;
  if (placeInFailover(id, record, world).node === undefined) return undefined;
  return { events: [haEvent("guest.storage.failed", id, { node })], to: "RequestStop", stopTimeoutSeconds: 0 };
}

/**
 * Rebinds a stopped guest to the node with its newest disks, as when that node returns after a failover. Replication
 * and migration always send from the bound node.
 */
export function returnToData({ id, record }: Case, world: World): Change | undefined {
  if (hasNewest(id, record.node, world) || world.now - record.since < ARRIVAL_GRACE) return undefined;
  const node = holderOfNewest(id, world);
  if (node === undefined || !world.placeable.includes(node)) return undefined;
  const events = [haEvent("guest.data.returned", id, { node })];
  return { events, to: "RequestStop", bind: node, record: { node, failover: undefined } };
}

/** Undoes `returnToData` if a leader stored only the binding. A start would otherwise put the guest into Error. */
export function undoPartialReturn({ id, record, view }: Case, world: World): Change | undefined {
  const isPartial = view.owner !== record.node && view.data !== undefined && hasNewest(id, view.owner, world);
  // A recreated Guest may have been bound by hand, and its data are unknown until its first report.
  if (!isPartial || view.isUnreported || view.running || view.runsOn !== undefined) return undefined;
  return { bind: record.node, continues: true };
}
