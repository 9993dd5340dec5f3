/**
 * Implements `spec.ha.disarm`, which suspends HA for network maintenance: the CRM leaves guests as they are, and agents
 * close their watchdogs. It waits for fences, moves and starts in progress, but not for offline nodes.
 */
import { named } from "../../../lib/named.ts";
import type { AnyChange, GuestChange } from "./change.ts";
import { haEvent } from "./events.ts";
import type { DecidedState, DisarmRecord, GuestRecord } from "./types.ts";
import type { World } from "./world.ts";

const UNDER_WAY = new Set<DecidedState>(["Fence", "Recovery", "Migrate", "Relocate", "RequestStartBalance"]);

/** Suspends or resumes HA as `spec.ha.disarm` asks. Returns undefined if HA is active and stays so. */
export function followDisarm(world: World): readonly AnyChange[] | undefined {
  const { disarm } = world.cluster;
  const wanted = world.view.policy.disarm;
  if (wanted === undefined) return disarm && arm(disarm, world);
  if (disarm !== undefined) return advance(disarm, world);
  const accepted = haEvent("command.accepted", undefined, { op: "disarm", mode: wanted.toLowerCase() });
  const begun: DisarmRecord = { mode: wanted, phase: "Disarming", agreed: false };
  return [{ cluster: { disarm: begun }, events: [accepted] }, ...advance(begun, world)];
}

function advance(disarm: DisarmRecord, world: World): readonly AnyChange[] {
  const isDisarming = disarm.phase === "Disarming";
  // Let guest starts and moves finish before disarming the cluster. Once the agents have been asked to disarm
  // (`agreed`), they execute no new commands, so waiting for a start or move would never end.
  const waits = isDisarming && !disarm.agreed;
  const busy = waits ? world.guests.ids.find((id) => isUnderWay(id, world)) : undefined;
  if (busy !== undefined) {
    const state = world.guests.get(busy)?.state.toLowerCase();
    return [{ events: [haEvent("disarm.deferred", busy, { state })] }];
  }
  const releases = world.guests.ids.flatMap((id) => releaseGuest(id, disarm, world));
  const agreed = disarm.agreed ? disarm : { ...disarm, agreed: true };
  if (!isDisarming || !agentsReleased(world)) return [...releases, { cluster: { disarm: agreed } }];
  const complete = haEvent("disarm.complete", undefined, {});
  return [...releases, { cluster: { disarm: { ...agreed, phase: "Disarmed" } }, events: [complete] }];
}

/**
 * Whether suspending HA must wait for the guest's failover, move or start. An interrupted start would leave it down
 * until HA resumes.
 */
function isUnderWay(id: string, world: World): boolean {
  const record = world.guests.get(id);
  const view = named(world.view.guests, id);
  if (!record || !view || record.withoutHa) return false;
  if (UNDER_WAY.has(record.state)) return true;
  const isStarting = record.state === "Started" && !view.running && !isAnswered(id, record, world);
  return isStarting && world.placeable.includes(record.node);
}

/** Whether the guest's agent has reported a result for the CRM's current command. */
function isAnswered(id: string, { command }: GuestRecord, world: World): boolean {
  return named(world.view.guests, id)?.result?.uid === command.uid;
}

/** Whether `spec.ha.disarm` has taken effect, so that the CRM decides nothing about HA guests. */
export function isSuspended({ cluster }: World): boolean {
  return cluster.disarm?.agreed === true;
}

/** Suspends HA for one guest without stopping it, so that its agent can close the watchdog. */
function releaseGuest(id: string, { mode, agreed }: DisarmRecord, world: World): readonly GuestChange[] {
  const record = world.guests.get(id);
  if (!record || record.withoutHa) return [];
  if (mode === "Freeze" && mayFreeze(record, world))
    return [{ guest: id, to: "Freeze", record: { guarded: false }, shown: { cause: "disarm" } }];
  const suspended = mode === "Ignore" && !agreed ? [haEvent("guest.suspended", id, { cause: "disarm" })] : [];
  // An agent keeps its watchdog armed while the CRM relies on it for a guest. Check whether the agent still needs a new
  // command that marks this guest as unprotected (`guarded: false`).
  const counts = record.guarded !== false || isAnswered(id, record, world);
  if (counts && isReporting(record.node, world))
    return [{ guest: id, events: suspended, record: { guarded: false }, reissuesCommand: true }];
  return suspended.length === 0 ? [] : [{ guest: id, events: suspended }];
}

/** Whether `spec.ha.disarm` may suspend the guest's HA (state `Freeze`). A lost node's guest must still fail over. */
function mayFreeze({ state, node }: GuestRecord, world: World): boolean {
  if (state === "Freeze" || state === "Error" || UNDER_WAY.has(state)) return false;
  return isReporting(node, world);
}

function isReporting(node: string, { view }: World): boolean {
  return named(view.nodes, node)?.member === true;
}

function agentsReleased({ view }: World): boolean {
  return Object.values(view.nodes).every((node) => {
    if (!node.member || !node.agentAlive) return true;
    return node.agentMode === "Disarmed" || (node.agentMode === "Maintenance" && node.lease !== "agent");
  });
}

function arm(disarm: DisarmRecord, world: World): readonly AnyChange[] {
  return [
    { events: [haEvent("command.accepted", undefined, { op: "arm" })] },
    ...(disarm.agreed ? world.guests.ids.flatMap((id) => adoptOutsideMove(id, world)) : []),
    { cluster: { disarm: undefined }, events: [haEvent("disarm.ended", undefined, {})] },
  ];
}

/**
 * Records the new node of a guest that a user moved while HA was suspended. That node's agent must report the guest as
 * running. `Guest.status.nodeName` alone is not trusted, because a recreated Guest may name any node.
 */
function adoptOutsideMove(id: string, world: World): readonly GuestChange[] {
  const record = world.guests.get(id);
  const view = named(world.view.guests, id);
  if (!record || !view || record.withoutHa || view.owner === record.node) return [];
  if (!view.running) return [];
  const { owner } = view;
  const moved = haEvent("guest.relocated-outside", id, { node: record.node, target: owner });
  return [{ guest: id, events: [moved], record: { node: owner }, reissuesCommand: true }];
}
