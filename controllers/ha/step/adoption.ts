/** Starts and ends the CRM's tracking of guests, as Guests and HAResources are created and deleted. */
import { isOnDemand } from "../../../crds/index.ts";
import { named } from "../../../lib/named.ts";
import type { AnyChange, Drop } from "./change.ts";
import { haEvent } from "./events.ts";
import type { GuestRecord, GuestView, LeftBehind } from "./types.ts";
import type { World } from "./world.ts";

/** Adds new guests to the CRM's state, unless their HAResource has `spec.state: Ignored`. */
export function adoptNew(world: World): readonly AnyChange[] {
  const unknown: string[] = [];
  for (const id in world.view.guests) if (world.guests.get(id) === undefined) unknown.push(id);
  return unknown.sort().flatMap((id) => {
    const view = named(world.view.guests, id);
    return view && view.requested !== "Ignored" ? adopt(id, view, world) : [];
  });
}

/** Drops or resets the CRM's state of guests whose objects were deleted, recreated or set to `Ignored`. */
export function followObjects(world: World): readonly AnyChange[] {
  const changes: AnyChange[] = [];
  for (const id of world.guests.ids) {
    const record = world.guests.get(id);
    if (record) changes.push(...followObject(id, record, world));
  }
  return changes;
}

function followObject(id: string, record: GuestRecord, world: World): readonly AnyChange[] {
  const view = named(world.view.guests, id);
  if (record.withoutHa && view?.withoutHa === undefined) {
    const isWanted = view !== undefined && view.requested !== "Ignored";
    return [{ dropped: id }, ...(isWanted ? adopt(id, view, world) : [])];
  }
  if (!view) return guestIsAway(id, record, world) ?? [leaveHa(id, "deleted", leftBehind(record))];
  if (view.requested === "Ignored") return [leaveHa(id, "ignored")];
  // The HAResource was deleted and recreated, which lost its status and command. Treat the guest as new.
  if (record.uid !== undefined && view.uid !== undefined && record.uid !== view.uid) {
    const left = leftBehind(record);
    return [record.withoutHa ? { dropped: id } : drop(id, "deleted", left), ...adopt(id, view, world, left)];
  }
  return updateRecord(id, record, view);
}

/** Copies to the CRM's state what must outlast a change of the guest's objects. */
function updateRecord(id: string, record: GuestRecord, view: GuestView): readonly AnyChange[] {
  // Remember whether the guest should run, so that a later switch to `runStrategy: Manual` neither starts nor stops it.
  if (record.withoutHa && !isOnDemand(view.withoutHa) && record.desiredState !== view.requested)
    return [{ guest: id, record: { desiredState: view.requested === "Started" ? "Started" : "Stopped" } }];
  const { guestUid } = view;
  return guestUid === undefined || guestUid === record.guestUid ? NOTHING : [{ guest: id, record: { guestUid } }];
}

const NOTHING: readonly AnyChange[] = [];

/**
 * Keeps tracking a guest whose Guest object is gone while its HAResource remains. It may still be running, and a
 * recreated Guest may name another node, so the CRM must remember where it is.
 */
function guestIsAway(
  id: string,
  { node, state, command }: GuestRecord,
  world: World,
): readonly AnyChange[] | undefined {
  if (world.view.withoutGuest?.has(id) !== true) return undefined;
  // Withdraw a failover's permission to start from an older copy: the adoption may find newer disks, or choose others.
  if (state === "Started" && command.data !== undefined && command.data.newest !== true)
    return [{ guest: id, reissuesCommand: true }];
  return world.newRound ? [{ events: [haEvent("guest.away", id, { node })] }] : NOTHING;
}

function leaveHa(id: string, reason: "deleted" | "ignored", left?: LeftBehind): Drop {
  return { ...drop(id, reason, left), effects: [{ type: "dropGuest", guest: id, reason }] };
}

function drop(id: string, reason: "deleted" | "ignored", left?: LeftBehind): Drop {
  return { dropped: id, left, events: [haEvent("guest.drop", id, { reason })] };
}

/** The node on which a guest may still run after its HAResource is deleted. Undefined if it was stopped. */
function leftBehind({ state, node, guestUid }: GuestRecord): LeftBehind | undefined {
  if (state === "Stopped") return undefined;
  return { node, ...(guestUid === undefined ? {} : { guestUid }) };
}

/**
 * Adds a guest to the CRM's state. An HA guest that was last seen on a node other than its bound node may still run
 * there. To prevent a second start, it enters the state Error, unless it already runs on its bound node.
 */
function adopt(id: string, view: GuestView, world: World, left = world.left.get(id)): readonly AnyChange[] {
  const { owner, uid, guestUid } = view;
  const { agentAlive, guests } = named(world.view.nodes, left?.node ?? "") ?? {};
  const hasEnded = agentAlive === true && guests?.has(id) === false;
  const last = view.lastNode ?? (left?.guestUid === guestUid || hasEnded ? undefined : left?.node) ?? owner;
  const objects = { ...(uid === undefined ? {} : { uid }), ...(guestUid === undefined ? {} : { guestUid }) };
  if (view.withoutHa !== undefined) return [adoptWithoutHa(id, view, objects)];
  const adopted = haEvent("guest.adopt", id, { node: owner });
  if (last === owner || view.running) {
    const state = view.requested === "Started" ? "RequestStart" : "RequestStop";
    return [{ adopted: id, record: { ...objects, node: owner, state }, events: [adopted] }];
  }
  const elsewhere = haEvent("guest.bound-elsewhere", id, { node: last, owner });
  return [{ adopted: id, record: { ...objects, node: last, state: "Error" }, events: [adopted, elsewhere] }];
}

/** Starts tracking a guest without HA in its current state, running or not, without commanding a start or stop. */
function adoptWithoutHa(id: string, view: GuestView, objects: Pick<GuestRecord, "uid" | "guestUid">): AnyChange {
  const state = view.running ? "Started" : "Stopped";
  return {
    adopted: id,
    record: { ...objects, node: view.owner, state, withoutHa: true, desiredState: state },
    observed: true,
  };
}
