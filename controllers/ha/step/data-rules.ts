/** Rules for a guest whose node lives, but lacks its data. */
import { named } from "../../../lib/named.ts";
import type { Change } from "./change.ts";
import { dataOn, hasNewest, holderOfNewest } from "./data.ts";
import { haEvent } from "./events.ts";
import type { Case } from "./guest-case.ts";
import { place } from "./placement.ts";
import { isOnline, type World } from "./world.ts";

/** After a move, the target has reported its disks within this time. */
const ARRIVAL_GRACE = 30_000;

/**
 * The agent has refused the command for good, and has not started the guest. So no fence is needed to place it again.
 */
export function placeAgain({ id, record: { node }, view }: Case): Change {
  const events = [haEvent("guest.data.refused", id, { node, message: view.result?.message ?? "" })];
  return { events, to: "Recovery" };
}

/**
 * Its agent sees only its own disks, and would take them for the newest. No start is ordered yet, and the agent says
 * that the guest does not run.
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
 * A guest on a failed storage is ended only when another node can go on with it: on a full pool it would resume when
 * there is room. Its next start here is refused, which leads to the recovery.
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
 * A stopped guest left its node while that was away. It goes back to its newest data, from where its jobs run and it
 * can be moved.
 */
export function returnToData({ id, record }: Case, world: World): Change | undefined {
  if (hasNewest(id, record.node, world) || world.now - record.since < ARRIVAL_GRACE) return undefined;
  const node = holderOfNewest(id, world);
  if (node === undefined || !world.placeable.includes(node)) return undefined;
  const events = [haEvent("guest.data.returned", id, { node })];
  return { events, to: "RequestStop", bind: node, record: { node, failover: undefined } };
}
