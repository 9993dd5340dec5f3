/** Recovery: chooses the new node of a guest whose node is fenced. */
import { named } from "../../../lib/named.ts";
import type { Change } from "./change.ts";
import { haEvent } from "./events.ts";
import type { Case } from "./guest-case.ts";
import { move } from "./moves.ts";
import { place } from "./placement.ts";
import type { CrmEffect, DecidedState, HaEvent } from "./types.ts";
import type { World } from "./world.ts";

/** Applies only with a policy that lets a guest leave a node in maintenance before that node is fenced. */
export function leaveMaintainedNode(guest: Case, world: World): Change | undefined {
  const { id, record } = guest;
  const { node, home } = record;
  const isMaintained = world.nodes.get(node)?.state === "Maintenance";
  if (world.policy.fenceWaitsInMaintenance || !isMaintained || world.leftMaintenance.has(id)) return undefined;
  const { node: target } = place(id, record, "recover", world);
  if (target === undefined) return { leftMaintenance: true };
  const change = move(guest, { target, mode: "restart", cause: "placement" }, { home: home ?? node });
  return { ...change, leftMaintenance: true };
}

/** Locks of work that ended with the fenced node. Other locks (`create` …) mean that the guest is incomplete, so they stay. */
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

/**
 * Gives the guest to the node where it goes on. Tried again in each step until there is one. The first of these that is known counts:
 *
 * 1. The node that says that the guest runs there.
 * 2. The target of a live move that was under way: the guest may have arrived before its source died. So it belongs to the target even
 *    if that node is gone by now, and counts as unguarded until the agent there answers for it.
 * 3. The node that it is bound to, when that is not the fenced one: a leader that has died since decided this recovery, and nothing is
 *    proven of that node.
 * 4. The best place.
 */
export function recover(guest: Case, world: World): Change | undefined {
  const { id, record, view } = guest;
  const [running, ...others] = world.policy.heedsWhatRuns ? (view.runsOn ?? []) : [];
  if (others.length > 0)
    return { events: [haEvent("guest.runs-twice", id, { nodes: [running, ...others].join(", ") })], to: "Error" };
  const arrived = isKnown(record.target, world) ? record.target : undefined;
  const node = running ?? arrived ?? boundElsewhere(guest, world) ?? place(id, record, "recover", world).node;
  if (node === undefined) return withoutNode(guest, world);

  const { events, effects } = staleLock(guest);
  const staysDown = view.requested === "Disabled" && arrived === undefined;
  const to: DecidedState = view.requested === "Started" ? "Started" : staysDown ? "Stopped" : "RequestStop";
  return {
    events: [haEvent("guest.recover", id, { node: record.node, target: node }), ...events],
    effects,
    to,
    bind: node,
    record: {
      node,
      guarded: running === undefined && arrived === undefined,
      failover: { from: record.node, fencedAt: world.nodes.get(record.node)?.fencedAt ?? world.now },
    },
    shown: to === "Stopped" ? {} : { node },
  };
}

function withoutNode({ id, record, view }: Case, world: World): Change {
  const events = [haEvent("guest.recover.no-target", id, { node: record.node })];
  if (view.requested !== "Disabled") return { events };
  // A leader that died may already have bound it to another node. The binding counts.
  const node = world.policy.heedsBindings ? world.owner(id) : undefined;
  return { events, to: "Stopped", record: { node: node ?? record.node } };
}

function boundElsewhere({ id, record }: Case, world: World): string | undefined {
  const owner = world.owner(id);
  return world.policy.heedsBindings && owner !== record.node && isKnown(owner, world) ? owner : undefined;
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
