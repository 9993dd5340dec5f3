/** Derives a Migration's state, reason and message, including the remedy for a failure. Pure. */

import {
  dataByNode,
  findCondition,
  GUEST_SHUT_DOWN,
  type HAResource,
  hasShutDown,
  type Migration,
  type MigrationStatus,
  manualLockMessage,
  refusalOfLive,
  resourcesOf,
  whyNotStartable,
} from "../../crds/index.ts";
import { named } from "../../lib/named.ts";
import { insistsOnLive } from "./live-moves.ts";
import type { ClusterObjects } from "./objects.ts";
import type { CommandResult } from "./step/index.ts";
import { type CrmState, type GuestRecord, isDone, REFUSALS, type RefusedRequest } from "./step/index.ts";
import { watchdogProblem } from "./view.ts";

export interface MigrationVerdict {
  readonly state: NonNullable<MigrationStatus["state"]>;
  readonly reason: string;
  readonly message: string;
  /** The age of the copy from which a forced Migration would start the guest. */
  readonly ageOfDataSeconds?: number;
}

export interface MigrationFacts {
  readonly objects: ClusterObjects;
  readonly state: CrmState;
  /** The move requests that the CRM has just refused. */
  readonly refused: readonly RefusedRequest[];
  /** The error that the agent reported for this move, if this leader has seen one. */
  readonly failure: string | undefined;
  readonly wallMs: number;
}

/** A longer recovery waits for a user or a lost host. A Migration that outlasted it would move the guest unexpectedly. */
const LONGEST_RECOVERY_MS = 180_000;

export function uidOf({ metadata }: Migration): string {
  return metadata.uid ?? metadata.name;
}

/** Whether the CRM has issued the move command for this Migration. */
export function hasBegun(migration: Migration, { guests }: CrmState): boolean {
  const record = named(guests, migration.spec.guestName);
  return migration.status?.state === "Running" || record?.command.request === uidOf(migration);
}

/** Whether the Migration's guest and target exist and permit the move. */
export function isPossible(migration: Migration, objects: ClusterObjects): boolean {
  return objection(migration, objects) === undefined;
}

/** Evaluates a Migration. `first` is the head of the guest's queue, the only Migration that may move it. */
export function verdictOf(migration: Migration, first: Migration, facts: MigrationFacts): MigrationVerdict {
  const { guestName: guest } = migration.spec;
  const verdict = progressOf(migration, first, facts);
  const isOpen = verdict.state === "Pending" || verdict.state === "Running";
  return isOpen && isStuckInRecovery(guest, facts)
    ? failed("MoveFailed", `"${guest}" is stuck in Recovery; see kubectl quorate why ${guest}, then migrate again`)
    : verdict;
}

function isStuckInRecovery(guest: string, { objects, state, wallMs }: MigrationFacts): boolean {
  if (named(state.guests, guest)?.state !== "Recovery" || state.disarm !== undefined) return false;
  const status = haStatusOf(guest, objects);
  return status?.state === "Recovery" && wallMs - Date.parse(status.lastTransitionTime ?? "") > LONGEST_RECOVERY_MS;
}

function progressOf(migration: Migration, first: Migration, facts: MigrationFacts): MigrationVerdict {
  const { objects, state } = facts;
  const record = named(state.guests, migration.spec.guestName);
  if (hasBegun(migration, state)) return unlessDataAreAway(underWay(migration, record, facts), migration, facts);
  const impossible = objection(migration, objects);
  if (impossible !== undefined) return impossible;
  if (first !== migration) return waits("Waiting", `Migration "${first.metadata.name}" of this guest runs first`);
  return unlessDataAreAway(atItsTurn(migration, record, facts), migration, facts);
}

/** Fails a move that only rebound a stopped guest, whose newest data are on a lost node. */
function unlessDataAreAway(
  verdict: MigrationVerdict,
  { spec, status }: Migration,
  { objects, wallMs }: MigrationFacts,
): MigrationVerdict {
  if (verdict.state !== "Succeeded" || spec.force) return verdict;
  const { guestName: name, targetNodeName: target } = spec;
  const guest = objects.guests.find(({ metadata }) => metadata.name === name);
  const last = guest?.status?.lastNodeName ?? target;
  if (guest === undefined || last === target) return verdict;
  const isLost = objects.nodes.some(
    (node) => node.metadata.name === last && findCondition(node, "AgentReady")?.status !== "True",
  );
  // The target may have yet to report data that were just sent.
  if (!isLost || last === status?.sourceNodeName) return verdict;
  if (dataByNode(guest, [target], { ...objects, wallMs }).get(target)?.is === "Newest") return verdict;
  return failed(
    "MoveFailed",
    `"${name}" belongs to ${target}, but its newest data are on ${last}, which is lost; see kubectl quorate why ${name}`,
  );
}

export const waits = (reason: string, message: string): MigrationVerdict => ({ state: "Pending", reason, message });
export const runs = (reason: string, message: string): MigrationVerdict => ({ state: "Running", reason, message });
export const failed = (reason: string, message: string): MigrationVerdict => ({ state: "Failed", reason, message });

/** Fails a Migration whose guest or target node is missing or unsuitable. Undefined if both are fine. */
export function objection({ spec }: Migration, objects: ClusterObjects): MigrationVerdict | undefined {
  const { guests, nodes } = objects;
  const { guestName: guest, targetNodeName: target } = spec;
  const moved = guests.find(({ metadata }) => metadata.name === guest);
  if (moved === undefined)
    return failed("GuestNotFound", `there is no Guest "${guest}" in this namespace; kubectl get guests shows all`);
  const node = nodes.find(({ metadata }) => metadata.name === target);
  if (node === undefined)
    return failed(
      "TargetNotFound",
      `there is no ClusterNode "${target}" in this namespace; kubectl get clusternodes shows all`,
    );
  const unfit = moved.status?.nodeName === target ? undefined : whyNotStartable(moved, node);
  if (unfit !== undefined)
    return failed("TargetCannotStart", `"${guest}" was left alone: "${target}" ${unfit}. Then migrate again`);
  if (resourceOf(guest, objects)?.spec.state !== "Ignored") return undefined;
  return failed(
    "NotUnderHA",
    `HAResource "${guest}" is Ignored, so nothing moves the guest. Set its spec.state to Started or Stopped, or delete it, and migrate again`,
  );
}

/** Evaluates a Migration that is first in its guest's queue, but has not begun. */
function atItsTurn(
  migration: Migration,
  record: GuestRecord | undefined,
  { objects, state, refused }: MigrationFacts,
): MigrationVerdict {
  const { guestName: guest, targetNodeName: target } = migration.spec;
  const answer = refused.find(({ id }) => id === uidOf(migration));
  if (answer !== undefined)
    return failed(REFUSALS[answer.refusal], refusal(migration, answer, isLiveOnly(guest, objects)));
  if (record === undefined) {
    const ready = resourceOf(guest, objects)?.status?.conditions?.find(({ type }) => type === "Ready");
    const why = ready === undefined ? "" : `: ${ready.message}`;
    return waits("NotUnderHAYet", `it begins when "${guest}" is under HA${why}`);
  }
  if (record.state === "Error") return inError(guest);
  const isSettled = record.state === "Started" || record.state === "Stopped";
  if (isSettled && record.node === target) return atTarget(migration, record);
  if (state.disarm !== undefined) return waits("Disarmed", "HA is disarmed; it begins when HA is armed again");
  if (!isSettled) return waits("GuestBusy", `"${guest}" is in state ${record.state}; it begins when that is over`);
  if (awaitsStart(migration, record, objects))
    return waits("GuestBusy", `"${guest}" is starting; it begins when it runs`);
  return waits("SourceNotReady", `it begins when the cluster is quorate and ${record.node} is online`);
}

/** Whether a Migration that must be live has to wait for its virtual machine to start. A failed start ends the wait. */
export function awaitsStart(migration: Migration, record: GuestRecord, { guests }: ClusterObjects): boolean {
  const { state, command, processed } = record;
  if (!insistsOnLive(migration) || state !== "Started" || processed === `${command.uid}/Failed`) return false;
  const { spec, status } = guests.find(({ metadata }) => metadata.name === migration.spec.guestName) ?? {};
  return spec?.machine !== undefined && (status?.state === "Stopped" || status?.state === "Starting");
}

/** The failure of a Migration whose guest is in the HA state Error, in which it is never moved. */
export function inError(guest: string): MigrationVerdict {
  return failed(
    "GuestInError",
    `"${guest}" is in Error and is left alone; condition Error of HAResource "${guest}" has the remedy. Then migrate again`,
  );
}

/** Evaluates a Migration that has begun: the guest is moving, has reached the target, or failed to. */
function underWay(migration: Migration, record: GuestRecord | undefined, facts: MigrationFacts): MigrationVerdict {
  const { objects } = facts;
  const { guestName: guest, targetNodeName: target } = migration.spec;
  if (record === undefined)
    return failed(
      "NotUnderHA",
      `"${guest}" left HA while it moved; kubectl get guest ${guest} shows where it is and whether it runs`,
    );
  const { node, command } = record;
  if (command.request === uidOf(migration)) return moving(migration, node, objects);
  const latest = haStatusOf(guest, objects)?.result;
  const result = facts.failure === undefined ? latest : ({ outcome: "Failed", message: facts.failure } as const);
  const shutDown = `"${guest}" shut down or failed during the move`;
  const staysOff = record.desiredState === "Stopped";
  if (hasShutDown(result) && node !== target)
    return failed(
      GUEST_SHUT_DOWN,
      `${shutDown}, and ${staysOff ? "stays off" : "is restarted"} on ${node}; migrate again`,
    );
  if (hasShutDown(result) && staysOff)
    return { state: "Succeeded", reason: "Arrived", message: `${shutDown}, and stays off on ${target}` };
  if (node === target)
    return record.withoutHa ? arrivedWithoutHa(migration, record, objects) : atTarget(migration, record);
  return notArrived(migration, record, result, objects);
}

function moving(migration: Migration, node: string, objects: ClusterObjects): MigrationVerdict {
  const { guestName: guest, targetNodeName: target } = migration.spec;
  const lock = manualLockMessage(objects.guests.find(({ metadata }) => metadata.name === guest));
  // A user's lock on the Guest delays a Migration only if it has not begun to transfer data.
  return lock !== undefined && migration.status?.progress === undefined
    ? runs("Moving", `"${guest}" waits on ${node}: ${lock}`)
    : runs("Moving", `"${guest}" moves from ${node} to ${target}; to cancel, delete this Migration`);
}

/** Explains a move that has ended with the guest on another node than the target. */
function notArrived(
  migration: Migration,
  { node, state }: GuestRecord,
  result: Pick<CommandResult, "outcome" | "message"> | undefined,
  objects: ClusterObjects,
): MigrationVerdict {
  const { guestName: guest, targetNodeName: target } = migration.spec;
  const isLost = state === "Fence" || state === "Recovery";
  const targetNode = isLost ? undefined : objects.nodes.find(({ metadata }) => metadata.name === target);
  const failure = result?.outcome === "Failed" ? result.message : watchdogProblem(targetNode).watchdogProblem;
  const notLive = refusalOfLive(result);
  const byPolicy = isLiveOnly(guest, objects);
  if (notLive !== undefined && (byPolicy || insistsOnLive(migration)))
    return failed("LiveUnavailable", `${notLive}. ${orRelocate(byPolicy)}`);
  const why = failure === undefined ? "" : ` (${failure})`;
  const now = isLost ? `${node} was lost during the move, and HA recovers it` : `it is on ${node}`;
  return failed("MoveFailed", `"${guest}" did not get to ${target}: ${now}${why}; see kubectl quorate why ${guest}`);
}

/** Evaluates a Migration whose guest is bound to the target. It succeeds once the guest has its requested state. */
export function atTarget(migration: Migration, record: GuestRecord): MigrationVerdict {
  const { guestName: guest, targetNodeName: target } = migration.spec;
  const arrived = (message: string): MigrationVerdict => ({ state: "Succeeded", reason: "Arrived", message });
  const lost = record.failover?.from;
  // A completed move clears `failover`. The source need not be the lost node: it may only have forwarded its copy.
  const source = migration.status?.sourceNodeName ?? target;
  if (lost !== undefined && lost !== target && source !== target && !migration.spec.force)
    return failed(
      "MoveFailed",
      `${lost} failed before the move ended. HA has recovered "${guest}" on ${target}, where it may lack its last writes; see status.lastFailover of its HAResource`,
    );
  // The live migration succeeded even if HA is already moving the guest on, such as back to its preferred node.
  if (migration.status?.mode === "Live" && record.target !== undefined && record.triedNodes.at(-1) !== target)
    return arrived(`"${guest}" arrived on ${target}, and HA is moving it to ${record.target}`);
  switch (record.state) {
    case "Started":
      if (isDone(record)) return arrived(`"${guest}" runs on ${target}`);
      return runs("Starting", `"${guest}" belongs to ${target} now and starts there`);
    case "RequestStop":
    case "Stopped":
      return arrived(
        `"${guest}" is on ${target}, where it is not started${record.withoutHa ? "" : ", as its HAResource requests"}`,
      );
    case "Error":
    case "Relocate":
    case "Migrate":
      return failed(
        "StartFailed",
        `"${guest}" was moved to ${target} and did not start there; see kubectl quorate why ${guest}`,
      );
    default:
      return runs("Starting", `"${guest}" belongs to ${target} now, and is in state ${record.state}`);
  }
}

/**
 * Evaluates a Migration of a non-HA guest that is already bound to the target. The CRM's state is not enough: it shows
 * a failed start merely as Stopped. So this reads Guest.status too.
 */
export function arrivedWithoutHa(
  migration: Migration,
  record: GuestRecord,
  { guests }: ClusterObjects,
): MigrationVerdict {
  const { guestName: guest, targetNodeName: target } = migration.spec;
  const { state, lastNodeName, migrationUid, commandResult } =
    guests.find(({ metadata }) => metadata.name === guest)?.status ?? {};
  // Exclude live migrations: their Guest shows state Running even before the target node has resumed the guest.
  if (state === "Running" && lastNodeName === target && migration.status?.mode !== "Live")
    return { state: "Succeeded", reason: "Arrived", message: `"${guest}" runs on ${target}` };
  const hasFailed = commandResult?.nodeName === target && commandResult.outcome !== "Ok";
  // A guest that moved live ran on the source, so a result from the target cannot be an earlier one.
  const isCurrent = migrationUid === uidOf(migration) || migration.status?.mode === "Live";
  if (record.state !== "Stopped" || !isCurrent || !hasFailed) return atTarget(migration, record);
  return failed("StartFailed", `"${guest}" belongs to ${target} now, and did not start: ${commandResult.message}`);
}

function isLiveOnly(guest: string, { guests }: ClusterObjects): boolean {
  return guests.find(({ metadata }) => metadata.name === guest)?.spec.migrationPolicy === "LiveOnly";
}

function orRelocate(byPolicy: boolean): string {
  const remedy = "If it may be stopped for the move, migrate again with --relocate or mode: Relocate";
  return byPolicy
    ? `It was left alone, because its migrationPolicy is LiveOnly. ${remedy}`
    : `It was left alone. ${remedy}, or with onLiveUnavailable: Relocate`;
}

/** The message for a refused Migration, with its remedy. */
export function refusal(
  { spec: { guestName: guest, targetNodeName: target } }: Migration,
  { refusal, because }: Omit<RefusedRequest, "id">,
  byPolicy = false,
): string {
  switch (refusal) {
    case "target-not-online":
      return `"${target}" takes no guests now: it is not online, in maintenance, leaving the cluster, or its agent is unreachable; see kubectl describe clusternode ${target}, then migrate again`;
    case "watchdog-unavailable":
      return `the watchdog of "${target}" cannot be armed, so nothing would start there (${because}); free it, then migrate again`;
    case "must-stay-apart":
      return `"${guest}" must stay apart from "${because}", which is on "${target}" or on its way there: move that first, or disable the HARule; kubectl quorate why ${guest} names it`;
    case "target-storage":
      return `"${target}" does not have the storage "${because}", or it has failed there; see kubectl describe clusternode ${target}, then migrate again`;
    case "not-live":
      return `"${guest}" cannot move live to ${target}: ${because}. ${orRelocate(byPolicy)}`;
    case "data-elsewhere":
      return `neither "${target}" nor the node of "${guest}" has its newest data, so the move would lose some; ${because === undefined ? "bring their node back, or accept the loss with force" : `migrate it to ${because} first, which has them`}`;
    default:
      return `the move of "${guest}" to "${target}" was refused: ${refusal}`;
  }
}

/** The status of the guest's HAResource, which is an implicit one for a guest without HA. */
function haStatusOf(guest: string, objects: ClusterObjects): HAResource["status"] {
  return resourcesOf(objects).find(({ metadata }) => metadata.name === guest)?.status;
}

/** The guest's HAResource, or undefined if it is not under HA. */
export function resourceOf(guest: string, { resources }: ClusterObjects): HAResource | undefined {
  return resources.find(({ metadata }) => metadata.name === guest);
}
