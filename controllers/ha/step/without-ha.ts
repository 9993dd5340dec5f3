/**
 * State machine rules for guests without an HAResource. No watchdog covers them, so they never leave a lost node
 * automatically. For guests that users start and stop manually, the CRM follows the observed state instead of enforcing
 * one.
 */
import { isOnDemand } from "../../../crds/index.ts";
import { backoffMs } from "../../../lib/backoff.ts";
import { named } from "../../../lib/named.ts";
import { isDone } from "./answers.ts";
import { type Change, WAIT } from "./change.ts";
import { hasNewest } from "./data.ts";
import { placeAgain } from "./data-rules.ts";
import type { Case, Rule } from "./guest-case.ts";
import { moveWhereItBelongs } from "./moves.ts";
import { recover } from "./recovery.ts";
import type { GuestRecord, Outcome } from "./types.ts";
import type { World } from "./world.ts";

/** How long an agent's reports may still show a guest running after a stop. */
const STOP_GRACE = 10_000;

/** Rebinds a guest without HA when a user forces it off a dead host. Waits while the target node is not eligible. */
export function takeByForce(guest: Case, world: World): Change | undefined {
  if (guest.view.forcedTo === undefined) return undefined;
  const desiredState = guest.view.withoutHa === "Halted" ? "Stopped" : "Started";
  const change = recover({ ...guest, view: { ...guest.view, requested: desiredState } }, world);
  if (change?.bind === undefined) return WAIT;
  return { ...change, record: { ...change.record, desiredState, guarded: false, home: undefined } };
}

/**
 * Delays moving a guest without HA off a node that refused to start it, while that node's agent is down. A user may
 * have started the guest there by hand since, so a start elsewhere could run it twice.
 */
export function waitWhileSilent({ record, view }: Case, world: World): Change | undefined {
  const { member, agentAlive } = named(world.view.nodes, record.node) ?? {};
  return (member && agentAlive) || view.forcedTo !== undefined ? undefined : WAIT;
}

/**
 * Accepts a user's edit of `Guest.status.nodeName`. To rule out a stale cache, it first requires `status.lifecycle` to
 * match the CRM's state: the CRM writes that field after `status.nodeName`.
 */
export function followBinding({ record, view }: Case): Change | undefined {
  const isShown = view.lastNode === undefined ? record.state === "Stopped" : view.lastNode === record.node;
  if (view.owner === record.node || !isShown) return undefined;
  return { to: "Stopped", record: { node: view.owner, desiredState: "Stopped", home: undefined } };
}

/** Records that a guest without HA was started by hand or at boot, so that a later move starts it on the new node. */
export function noticeStart({ record, view }: Case, world: World): Change | undefined {
  if (!isOnDemand(view.withoutHa) || view.requested === "Started" || !isListed({ record, view })) return undefined;
  if (!view.running || world.now - record.since <= STOP_GRACE) return WAIT;
  return { to: "Started", record: { desiredState: "Started" }, observed: true, shown: { node: record.node } };
}

/** Sets a manually started guest without HA to `Stopped` once it has shut down, failed, or stopped with its host. */
export function noticeEnd({ record, view }: Case, world: World): Change | undefined {
  const isReported = named(world.view.nodes, record.node)?.guests !== undefined;
  if (!isOnDemand(view.withoutHa) || isStarting(record) || !isReported) return undefined;
  if (view.running || isListed({ record, view })) return undefined;
  return { to: "Stopped", record: { desiredState: "Stopped" } };
}

function isListed({ record, view }: Pick<Case, "record" | "view">): boolean {
  return view.runsOn?.includes(record.node) === true;
}

function isStarting(record: GuestRecord): boolean {
  return record.command.action === "Start" && !isDone(record);
}

/** Wraps a state machine rule so that it applies only while the guest has an unfinished start command. */
export function whileStarting(rule: Rule): Rule {
  return (guest, world) => (isStarting(guest.record) ? rule(guest, world) : undefined);
}

export function startEndedWithoutHa(outcome: Outcome, guest: Case, world: World): Change | undefined {
  const { id, record } = guest;
  if (outcome === "WrongData" && !hasNewest(id, record.node, world)) return placeAgain(guest);
  if (outcome === "WrongData" || outcome === "Failed" || outcome === "WrongNode") return restAfterFailure(guest, world);
  return outcome === "Ok" && record.startBackoff ? { record: { startBackoff: undefined }, continues: true } : undefined;
}

/** Marks a failed guest without HA as stopped. With `runStrategy: Always`, also sets the backoff for its next start. */
export function restAfterFailure({ record, view }: Case, { now, parameters }: World): Change {
  const failures = (record.startBackoff?.failures ?? 0) + 1;
  const baseMs = parameters.moveRetryDelay;
  const notBefore = now + backoffMs(failures, { baseMs, maxMs: 32 * baseMs });
  const startBackoff = view.withoutHa === "Always" ? { failures, notBefore } : undefined;
  return { to: "Stopped", record: { desiredState: "Stopped", startBackoff } };
}

/** Wraps a state machine rule so that it does not apply during the backoff after a guest's failed start. */
export function afterBackoff(rule: Rule): Rule {
  return (guest, world) => (world.now < (guest.record.startBackoff?.notBefore ?? 0) ? undefined : rule(guest, world));
}

/** Skips an automatic-move rule for a guest that has neither HA nor `spec.runStrategy`. Only users move those. */
export function ifMovable(rule: Rule): Rule {
  return (guest, world) => (guest.view.withoutHa === "Unset" ? undefined : rule(guest, world));
}

/** Moves the guest off a node that accepts no guests, as in maintenance, and back afterwards. */
export function moveForMaintenance(guest: Case, world: World): Change | undefined {
  const { node, home } = guest.record;
  const hasCause = !world.placeable.includes(node) || (home !== undefined && world.placeable.includes(home));
  return hasCause ? moveWhereItBelongs(guest, world) : undefined;
}

/** Wraps a state machine rule so that it applies only if no agent reports the guest running. */
export function unlessItRuns(rule: Rule): Rule {
  return (guest, world) => (guest.view.runsOn === undefined ? rule(guest, world) : undefined);
}
