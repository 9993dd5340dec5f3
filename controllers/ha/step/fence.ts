/**
 * Fences nodes. A lost node is fenced as soon as the CRM holds its Lease. Its guests wait in the state `Fence` until
 * then, and all move on together to `Recovery`, in which they get a new node.
 */
import { named } from "../../../lib/named.ts";
import type { AnyChange, GuestChange } from "./change.ts";
import { haEvent } from "./events.ts";
import { holdsUpGuest } from "./live-move.ts";
import type { CrmEffect, NodeView } from "./types.ts";
import type { World } from "./world.ts";

export interface Fences {
  readonly changes: readonly AnyChange[];
  /** Whether any node's fencing was completed or cancelled, which requires evaluating all guests again. */
  readonly ended: boolean;
  /** Whether any node's fencing was cancelled because it returned, and so can receive guests again. */
  readonly cancelled: boolean;
}

export function fenceNodes(world: World): Fences {
  const inFence = world.guests.ids.filter((id) => world.guests.get(id)?.state === "Fence");
  const waiting = Map.groupBy(inFence, (id) => world.guests.get(id)?.node);
  const changes: AnyChange[] = [];
  let ended = false;
  let cancelled = false;
  for (const name of [...world.nodes.keys()].sort()) {
    const view = named(world.view.nodes, name);
    const guests = waiting.get(name) ?? [];
    if (!view || !needsFence(name, guests, view, world)) continue;
    if (cameBack(view)) {
      changes.push(...cancelFence(name, guests, world));
      cancelled = true;
    } else {
      changes.push(...fenceNode(name, guests, view, world));
      ended ||= view.lease === "crm" && guests.length > 0;
    }
  }
  return { changes, ended: ended || cancelled, cancelled };
}

function needsFence(node: string, guests: readonly string[], view: NodeView, world: World): boolean {
  return guests.length > 0 || world.nodes.get(node)?.state === "Fence" || isKnownOff(view) || holdsUpGuest(node, world);
}

/**
 * Whether the node is confirmed off while its agent is still the Lease's holder. The guests that the Lease lists cannot
 * start elsewhere until the CRM takes the Lease.
 */
function isKnownOff({ fence, lease, member }: NodeView): boolean {
  return fence.confirmedOff === true && lease === "agent" && !member;
}

function fenceNode(node: string, guests: readonly string[], view: NodeView, world: World): AnyChange[] {
  const isNew = world.nodes.get(node)?.state !== "Fence";
  const begun: AnyChange[] = isNew
    ? [{ node, record: { state: "Fence" } }, { events: [haEvent("notify.fence-started", node, {}, "notice")] }]
    : [];
  if (view.lease === "crm") return [...begun, ...acknowledge(node, guests, world)];
  const isIdle = !isNew && guests.length === 0;
  return [
    ...begun,
    { events: isIdle ? [haEvent("fence.without-guests", node, {})] : [], effects: fenceEffects(node, view, world) },
  ];
}

/** How to fence the node: take its Lease as soon as that is allowed, else use its fence devices. */
function fenceEffects(
  node: string,
  { fence, hardwareFencing, guestsWait, lease }: NodeView,
  world: World,
): CrmEffect[] {
  // Taking a lost node's Lease from its agent makes the node's guests fail over. Do not take it if they are configured
  // to wait for the node's return (`guestsWait`).
  const mayTakeLease = fence.proven && (guestsWait !== true || lease !== "agent");
  if (mayTakeLease) return [{ type: "takeLease", node, remaining: remainingOn(node, world) }];
  return hardwareFencing ? [{ type: "fenceHardware", node }] : [];
}

function remainingOn(node: string, { guests }: World): string[] {
  return guests.ids.filter((id) => {
    const record = guests.get(id);
    return record?.node === node && record.state !== "Fence" && record.state !== "Recovery";
  });
}

function acknowledge(node: string, guests: readonly string[], world: World): AnyChange[] {
  return [
    { events: [haEvent("fence.acknowledged", node, {})] },
    { node, record: { state: "Unknown", fencedAt: world.now } },
    { events: [haEvent("notify.fence-done", node, {}, "notice")] },
    ...guests.map((guest): GuestChange => ({ guest, to: "Recovery" })),
  ];
}

/**
 * Whether to cancel a node's fencing, because it rejoined corosync before the CRM took its Lease. A power-off that was
 * already ordered may still happen. The CRM then fences the node again from the beginning.
 */
function cameBack({ member, agentAlive, lease }: NodeView): boolean {
  return member && agentAlive && lease === "agent";
}

/** Cancels the fencing of a node that is back. `guests` are its guests in state `Fence`; there may be none. */
function cancelFence(node: string, guests: readonly string[], world: World): AnyChange[] {
  const cancelled = { events: [haEvent("fence.cancelled", node, {})] };
  const changes: AnyChange[] = guests.map((guest) => resumeInPlace(guest, node, world));
  if (world.nodes.get(node)?.state !== "Fence") return [cancelled, ...changes];
  return [cancelled, { node, record: { state: "Online" } }, ...changes];
}

function resumeInPlace(guest: string, on: string, world: World): GuestChange {
  const { requested, runsOn = [] } = named(world.view.guests, guest) ?? {};
  if (requested !== "Started") return { guest, to: "RequestStop" };
  // Never start a guest twice: if another node reports it as running, wait in `RequestStart` until it stops there.
  return { guest, to: runsOn.every((node) => node === on) ? "Started" : "RequestStart" };
}

/** Releases each fenced node's Lease once none of its guests is in state `Fence`, so that its agent can return. */
export function releaseLeases(world: World): readonly CrmEffect[] {
  const held = new Set(Object.keys(world.view.nodes).filter((name) => named(world.view.nodes, name)?.lease === "crm"));
  if (held.size === 0) return [];
  for (const id of world.guests.ids) {
    const record = world.guests.get(id);
    if (record?.state === "Fence") held.delete(record.node);
  }
  return [...held].sort().map((node) => ({ type: "releaseLease", node }));
}
