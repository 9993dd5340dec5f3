/** Rules for a guest whose node is up but lacks the guest's data. */
import { named } from "../../../lib/named.ts";
import type { Change } from "./change.ts";
import { dataOn, hasNewest, holderOfNewest } from "./data.ts";
import { haEvent } from "./events.ts";
import type { Case } from "./guest-case.ts";
import { place } from "./placement.ts";
import { isOnline, type World } from "./world.ts";

/** After a move, the target has reported its disks within this time. */
const ARRIVAL_GRACE = 30_000;

/** Recovers a guest whose agent refused to start it. The refusal is final, so no fence is needed. */
export function placeAgain({ id, record: { node }, view }: Case): Change {
  const events = [haEvent("guest.data.refused", id, { node, message: view.result?.message ?? "" })];
  return { events, to: "Recovery" };
}

/**
 * Recovers a stopped guest instead of starting it, if it has since run on another node's disks. The local agent sees
 * only its own disks, and would assume that they are the newest.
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
 * Stops a guest whose storage has failed, but only if another node can run it: on a full pool, it would resume once
 * space is freed. The agent then refuses the next start, which triggers the recovery.
 */
export function leaveFailedStorage({ id, record, view }: Case, world: World): Change | undefined {
  const { node } = record;
  const data = dataOn(id, node, world);
  if (!view.running || data?.is !== "StorageFailed") return undefined;
  // A guest that still works on a full pool would lose its latest writes for nothing.
  if (data.isFull && !view.isUnready) return undefined;
  if (place(id, record, "recover", world).node === undefined) return undefined;
  return { events: [haEvent("guest.storage.failed", id, { node })], to: "RequestStop", stopTimeoutSeconds: 0 };
}

/**
 * Rebinds a stopped guest to the node with its newest data, after it was recovered away from that node. Replication and
 * moves need that node as their source.
 */
export function returnToData({ id, record }: Case, world: World): Change | undefined {
  if (hasNewest(id, record.node, world) || world.now - record.since < ARRIVAL_GRACE) return undefined;
  const node = holderOfNewest(id, world);
  if (node === undefined || !world.placeable.includes(node)) return undefined;
  const events = [haEvent("guest.data.returned", id, { node })];
  return { events, to: "RequestStop", bind: node, record: { node, failover: undefined } };
}
