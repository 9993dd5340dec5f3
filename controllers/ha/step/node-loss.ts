/** A guest whose node is lost, away, or about to restart. */
import { named } from "../../../lib/named.ts";
import { answerOf, guards } from "./answers.ts";
import { type Change, WAIT } from "./change.ts";
import { haEvent } from "./events.ts";
import type { Case, Rule } from "./guest-case.ts";
import { waitWhileElsewhere } from "./whereabouts.ts";
import { isLost, isOnline, type World } from "./world.ts";

/**
 * The node is lost, and the guest waits for the fence. An unguarded guest stays where it is, because nothing proves
 * that it no longer runs there.
 */
export function fenceWithNode(guest: Case, world: World): Change | undefined {
  const { record } = guest;
  if (!isLost(world, record.node)) return undefined;
  if (record.withoutHa) return WAIT;
  if (!isGuarded(guest, world)) return waitForProof(guest, world);
  return { to: "Fence" };
}

/** Only a fence device, a person or the return of the node can free the guest. */
function waitForProof({ id, record: { node } }: Case, world: World): Change {
  const asks = named(world.view.nodes, node)?.hardwareFencing === true;
  const effects = asks ? ([{ type: "fenceHardware", node }] as const) : [];
  return { effects, ...(world.newRound ? { events: [haEvent("guest.unguarded", id, { node })] } : {}) };
}

/** Whether a fence by time-outs proves something for this guest: its node has an armed watchdog. */
function isGuarded(guest: Case, world: World): boolean {
  const { record, view } = guest;
  if (!world.policy.guardedGuestsOnly || record.guarded === true || world.armed.has(record.node)) return true;
  const answer = answerOf(record, view.result);
  return (answer !== undefined && guards(answer)) || isKnownGone(guest, world);
}

/** The guest does not run on its node, whatever the watchdog does. */
function isKnownGone({ id, record }: Case, world: World): boolean {
  const view = named(world.view.nodes, record.node);
  return view?.fence.confirmedOff === true || view?.abandoned?.includes(id) === true;
}

/** Without an agent on its node, the guest waits. */
export function waitForNode({ record }: Case, world: World): Change | undefined {
  return isOnline(world, record.node) ? undefined : WAIT;
}

/** The same rule, but applied only while the guest's node is online. */
export function whileOnline(rule: Rule): Rule {
  return (guest, world) => (isOnline(world, guest.record.node) ? rule(guest, world) : undefined);
}

/** An agent that restarts, or a host that reboots, keeps its guests: they are frozen until it is back. */
export function freezeForRestart({ record }: Case, world: World): Change | undefined {
  return named(world.view.nodes, record.node)?.agentMode === "Restart" ? { to: "Freeze" } : undefined;
}

const ABSENT_MODES: ReadonlySet<string | undefined> = new Set(["Restart", "Shutdown", "Disarmed", "Lost"]);

/** For a frozen guest, time proves nothing. It is fenced only when its host is known to be off, or unable to run it. */
export function fenceWhenKnownOff(guest: Case, world: World): Change | undefined {
  return isKnownGone(guest, world) && world.cluster.disarm === undefined ? fenceWithNode(guest, world) : undefined;
}

/** A frozen guest goes on when its agent is back. */
export function thaw(guest: Case, world: World): Change | undefined {
  const { record, view } = guest;
  if (world.cluster.disarm !== undefined || !isOnline(world, record.node)) return undefined;
  if (ABSENT_MODES.has(named(world.view.nodes, record.node)?.agentMode)) return undefined;
  // While it was frozen its watchdog may have been closed: its agent must answer for it again.
  return (
    waitWhileElsewhere(guest, world) ?? {
      to: view.requested === "Started" ? "Started" : "RequestStop",
      record: { guarded: false },
    }
  );
}
