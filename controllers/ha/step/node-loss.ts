/** State machine rules for a guest whose node is lost, offline or about to restart. */
import { named } from "../../../lib/named.ts";
import { answerOf, guards } from "./answers.ts";
import { type Change, WAIT } from "./change.ts";
import { haEvent } from "./events.ts";
import type { Case, Rule } from "./guest-case.ts";
import { waitWhileElsewhere } from "./whereabouts.ts";
import { isLost, isOnline, type World } from "./world.ts";

/** Begins the failover of a lost node's guest (state `Fence`), provided that fencing will prove the guest stopped. */
export function fenceWithNode(guest: Case, world: World): Change | undefined {
  const { record } = guest;
  if (!isLost(world, record.node)) return undefined;
  if (record.withoutHa) return WAIT;
  if (!isGuarded(guest, world)) return waitForProof(guest, world);
  return { to: "Fence" };
}

/** Delays a guest's failover until its lost host is confirmed off, because no armed watchdog would have stopped it. */
function waitForProof({ id, record: { node } }: Case, world: World): Change {
  const asks = named(world.view.nodes, node)?.hardwareFencing === true;
  const effects = asks ? ([{ type: "fenceHardware", node }] as const) : [];
  return { effects, ...(world.newRound ? { events: [haEvent("guest.unguarded", id, { node })] } : {}) };
}

/** Whether fencing the node proves the guest stopped: an armed watchdog guards it, or it is known to have ended. */
function isGuarded(guest: Case, world: World): boolean {
  const { record, view } = guest;
  if (record.guarded === true || world.armed.has(record.node)) return true;
  const answer = answerOf(record, view.result);
  return (answer !== undefined && guards(answer)) || isKnownGone(guest, world) || isUnlisted(guest, world);
}

/** Whether the agent omits the guest from a released Lease. Not for frozen guests: an orderly reboot looks the same. */
function isUnlisted({ id, record }: Case, world: World): boolean {
  const view = named(world.view.nodes, record.node);
  return view?.staysReleased === true && view.guests?.has(id) === false;
}

/** Whether the guest has provably stopped without the watchdog: its host is confirmed off, or has rebooted. */
function isKnownGone({ id, record }: Case, world: World): boolean {
  const view = named(world.view.nodes, record.node);
  return view?.fence.confirmedOff === true || view?.abandoned?.includes(id) === true;
}

/** Skips the guest's remaining state machine rules while its node is offline. */
export function waitForNode({ record }: Case, world: World): Change | undefined {
  return isOnline(world, record.node) ? undefined : WAIT;
}

/** Wraps a state machine rule so that it applies only while the guest's node is online. */
export function whileOnline(rule: Rule): Rule {
  return (guest, world) => (isOnline(world, guest.record.node) ? rule(guest, world) : undefined);
}

/** Suspends HA for the guest (state `Freeze`) while its agent announces a restart of itself or of the host. */
export function freezeForRestart({ record }: Case, world: World): Change | undefined {
  return named(world.view.nodes, record.node)?.agentMode === "Restart" ? { to: "Freeze" } : undefined;
}

const ABSENT_MODES: ReadonlySet<string | undefined> = new Set(["Restart", "Shutdown", "Disarmed", "Lost"]);

/**
 * Fails over a guest whose HA is paused (`Freeze`) only if its host is confirmed off or has rebooted. A timeout proves
 * nothing, because the host's watchdog may be disarmed during the pause.
 */
export function fenceWhenKnownOff(guest: Case, world: World): Change | undefined {
  return isKnownGone(guest, world) && world.cluster.disarm === undefined ? fenceWithNode(guest, world) : undefined;
}

/** Ends a guest's HA pause (`Freeze`), once its agent is back and `Cluster.spec.ha.disarm` is unset. */
export function thaw(guest: Case, world: World): Change | undefined {
  const { record, view } = guest;
  if (world.cluster.disarm !== undefined || !isOnline(world, record.node)) return undefined;
  if (ABSENT_MODES.has(named(world.view.nodes, record.node)?.agentMode)) return undefined;
  // The watchdog may have been disarmed while HA was paused, so do not rely on it until the agent reports it armed.
  return (
    waitWhileElsewhere(guest, world) ?? {
      to: view.requested === "Started" ? "Started" : "RequestStop",
      record: { guarded: false },
    }
  );
}
