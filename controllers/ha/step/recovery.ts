/** Recovery: chooses the new node of a guest whose node is fenced, or lacks its data. */
import { named } from "../../../lib/named.ts";
import { type Change, WAIT } from "./change.ts";
import { bestHolder, chosenOn, hasNewest, holderOfNewest, rankOn } from "./data.ts";
import { haEvent } from "./events.ts";
import type { Case } from "./guest-case.ts";
import { waitsForTarget } from "./live-move.ts";
import { forwardNewerCopy, move } from "./moves.ts";
import { keepApart } from "./partners.ts";
import { isAllowed, place } from "./placement.ts";
import type { CrmEffect, DecidedState, GuestRecord, GuestView, HaEvent } from "./types.ts";
import { canGuard, isLost, isOnline, type World } from "./world.ts";

/**
 * The values of `Guest.status.lock` that a failover removes, because the operation that set them died with the node.
 * Any other value means that the guest is incomplete, and is kept.
 */
const STALE_LOCKS = new Set([
  "backup",
  "mounted",
  "migrate",
  "clone",
  "rollback",
  "snapshot",
  "snapshot-delete",
  "suspending",
  "suspended",
]);

/** After an agent refuses a start for lack of data, how long to wait for all nodes to update their DiskInventory. */
const REPORT_GRACE = 3_000;

/**
 * Binds a guest in `Recovery` to its new node, or leaves it waiting if there is none. In order of precedence:
 *
 * 1. The node that reports the guest running.
 * 2. The bound node, if it is not the fenced one: a previous leader chose it, and the guest may have started there.
 * 3. The node that `place` chooses. If another node has newer data, the guest is moved from there with that data.
 * 4. An eligible node without a usable copy, once a node that cannot run the guest has sent it one.
 * 5. Its own node, although that is being removed.
 */
export function recover(guest: Case, world: World): Change | undefined {
  const { id, record, view } = guest;
  const [running, ...others] = view.runsOn ?? [];
  if (others.length > 0)
    return { events: [haEvent("guest.runs-twice", id, { nodes: [running, ...others].join(", ") })], to: "Error" };
  if (running === undefined && waitsForTarget(guest)) return WAIT;
  if (isRefused(guest, world) && world.now - record.since < REPORT_GRACE) return WAIT;
  const known = running ?? boundElsewhere(guest, world);
  const choice = chooseNode(guest, world);
  if (known === undefined) return failOver(guest, choice, world);
  return bindTo(guest, known, choice.hasCopy && choice.node === known, world);
}

/** Whether the guest is in `Recovery` because its node lacks its data, and not because that was fenced. */
function isRefused({ record, view }: Case, world: World): boolean {
  return view.data !== undefined && isOnline(world, record.node);
}

interface Choice {
  readonly node: string | undefined;
  /** Whether the guest can start from the node's own copy. */
  readonly hasCopy: boolean;
}

function chooseNode(guest: Case, world: World): Choice {
  const { id, record } = guest;
  const { forwarding, ...rest } = record;
  const anywhere = { ...rest, triedNodes: [] };
  const untried = forwarding || record.triedNodes.length > 0 ? place(id, record, "recover", world).node : undefined;
  const direct = untried ?? place(id, anywhere, "recover", world).node;
  if (direct !== undefined) return { node: direct, hasCopy: true };
  const receiver = place(id, anywhere, "receive", world).node;
  if (receiver !== undefined) return { node: receiver, hasCopy: false };
  return { node: leavingOwnNode(guest, world), hasCopy: true };
}

/** Brings the best data to the chosen node, and then binds the guest to it. */
function failOver(guest: Case, { node, hasCopy }: Choice, world: World): Change {
  const detour = viaNodeWithNewestData(guest, node, world);
  if (detour !== undefined) return detour;
  if (node === undefined) return withoutNode(guest, world);
  const mayStart = hasCopy && !awaitsHolder(guest, node, world);
  const forwarded = forwardNewerCopy(guest, node, failoverTo(guest, node, world), world, mayStart);
  if (forwarded !== undefined) return forwarded;
  if (mayStart) return bindTo(guest, node, true, world);
  if (!hasCopy) return withoutNode(guest, world);
  return guest.record.awaitsHolderSince === undefined ? { record: { awaitsHolderSince: world.now } } : WAIT;
}

function failoverTo(guest: Case, node: string, world: World): NonNullable<GuestRecord["failover"]> {
  const { record } = guest;
  const fencedAt = isRefused(guest, world) ? {} : { fencedAt: world.nodes.get(record.node)?.fencedAt ?? world.now };
  return record.forwarding?.failover ?? { from: lostNode(guest, node, world), ...fencedAt };
}

/** @param usesCopy whether the guest may start from the node's copy, even if that lacks its last writes */
function bindTo(guest: Case, node: string, usesCopy: boolean, world: World): Change {
  const { id, record, view } = guest;
  const failover = failoverTo(guest, node, world);
  const { events, effects } = staleLock(guest);
  const to: DecidedState =
    view.requested === "Started" ? "Started" : view.requested === "Disabled" ? "Stopped" : "RequestStop";
  const data = usesCopy ? chosenOn(id, node, world) : undefined;
  const dated = data?.dataTime === undefined ? {} : { dataTime: data.dataTime };
  return {
    events: [haEvent("guest.recover", id, { node: record.node, target: node, ...dated }), ...events],
    effects,
    to,
    bind: node,
    data,
    record: { node, guarded: (view.runsOn ?? []).length === 0, failover, knownHolder: bestHolder(id, world, node) },
    shown: to === "Stopped" ? {} : { node },
  };
}

/** The guest's node, if only its removal keeps the guest from it. That cannot be undone, and may wait for the guest. */
function leavingOwnNode({ id, record: { node } }: Case, world: World): string | undefined {
  const { leaving, agentAlive } = named(world.view.nodes, node) ?? {};
  const isBack = world.nodes.get(node)?.state === "Online" && agentAlive && !isLost(world, node);
  const isUsable = isAllowed(id, node, world) && canGuard(world, node) && hasNewest(id, node, world);
  return leaving && isBack && isUsable ? keepApart(id, [node], world)[0] : undefined;
}

/** The longest wait for a member with the guest's last writes: for its agent, or between two attempts to forward. */
const HOLDER_GRACE = 120_000;

/**
 * Whether a start on `target` may lose writes that another member is relied on for. A synchronous target counts
 * whatever it reports while it has no agent or shows no copy, since a restart or an error hides its data for a while.
 */
function awaitsHolder({ id, record, view }: Case, target: string, world: World): boolean {
  const { forcedTo, requested, syncTarget, ranOn = record.node, data = {} } = view;
  if (forcedTo !== undefined || requested !== "Started" || hasNewest(id, target, world)) return false;
  if (world.now - (record.awaitsHolderSince ?? world.now) >= HOLDER_GRACE) return false;
  return Object.entries(data).some(([node, copy]) => {
    if (isReturning(node, world) && rankOn(id, node, world) > rankOn(id, target, world)) return true;
    if (node === ranOn || !isOnline(world, node)) return false;
    if (node === syncTarget && mayHideCopy(node, copy, world)) return true;
    if (copy.is !== "Older") return copy.is === "Newest";
    return copy.rank > rankOn(id, target, world) && (syncTarget ?? copy.includedSessionIds) !== undefined;
  });
}

function mayHideCopy(node: string, copy: NonNullable<GuestView["data"]>[string], world: World): boolean {
  const isUnread = copy.is === "NoCopy" && !copy.isIncomplete;
  return isUnread || !named(world.view.nodes, node)?.agentAlive;
}

/** Whether the host is a member, but its fence has not ended yet or its agent is not yet known to hold the Lease. */
function isReturning(node: string, world: World): boolean {
  const { member, agentAlive, agentInDoubt, spokeAt, abandoned } = named(world.view.nodes, node) ?? {};
  if (!isOnline(world, node)) return member === true && !abandoned;
  return !agentAlive && (spokeAt !== undefined || agentInDoubt === true);
}

/**
 * The value of `lastFailover.sourceNodeName`: normally the guest's assigned node. If the guest stays on that node and
 * starts from an older copy, it is the node on which the guest last ran.
 */
function lostNode({ id, record, view }: Case, target: string, world: World): string {
  return target === record.node && !hasNewest(id, target, world) ? (view.ranOn ?? target) : record.node;
}

/**
 * Recovers a guest whose newest disk data is on a node that may not run it, such as one in maintenance. Binds the guest
 * to that node without starting it, and moves it with its data to an eligible node.
 */
function viaNodeWithNewestData({ id, record, view }: Case, best: string | undefined, world: World): Change | undefined {
  if (best !== undefined && hasNewest(id, best, world)) return undefined;
  const node = holderOfNewest(id, world);
  if (node === undefined) return undefined;
  const target = view.forcedTo ?? best ?? place(id, { ...record, node, triedNodes: [node] }, "retry", world).node;
  if (target === undefined || target === node) return undefined;
  if (world.now < (record.moveBackoff?.notBefore ?? 0)) return WAIT;
  const change = move({ id, record: { ...record, node }, view }, { target, mode: "restart", cause: "placement" });
  return { ...change, bind: node, record: { node, target, guarded: true } };
}

function withoutNode({ id, record, view }: Case, world: World): Change {
  const events = [haEvent("guest.recover.no-target", id, { node: record.node })];
  if (view.requested !== "Disabled")
    return record.awaitsHolderSince === undefined ? { events } : { events, record: { awaitsHolderSince: undefined } };
  // Prefer `Guest.status.nodeName` to the CRM's state: an earlier CRM may have rebound the guest and then crashed.
  return { events, to: "Stopped", record: { node: world.owner(id) ?? record.node } };
}

function boundElsewhere({ id, record }: Case, world: World): string | undefined {
  const owner = world.owner(id);
  return owner !== record.node && isKnown(owner, world) ? owner : undefined;
}

function isKnown(node: string | undefined, world: World): node is string {
  return node !== undefined && named(world.view.nodes, node) !== undefined;
}

function staleLock({ id, view }: Case): {
  readonly events: readonly HaEvent[];
  readonly effects: readonly CrmEffect[];
} {
  const { lock } = view;
  if (lock === undefined || !STALE_LOCKS.has(lock)) return { events: [], effects: [] };
  return {
    events: [haEvent("guest.lock.removed", id, { lock })],
    effects: [{ type: "removeLock", guest: id, lock }],
  };
}
