/** Computes the conditions that a node's agent reports for a Guest. Pure. */
import {
  type Finding,
  findCondition,
  forceStopAdvice,
  type Guest,
  type GuestState,
  type GuestStatus,
  isHalted,
} from "../../../crds/index.ts";
import type { GuestFault } from "./driver.ts";
import { HUNG, UNRESPONSIVE } from "./hangs.ts";
import type { Health } from "./health.ts";
import { CRASH_LOOP, ENABLED, UNIT_ENABLED, UNIT_FAILED, UNIT_IS_ALIAS } from "./unit-faults.ts";

export interface GuestFacts extends Health {
  readonly node: string;
  readonly state: GuestState;
  /** Details of the guest's state from its driver, such as how it exited. */
  readonly message?: string | undefined;
  readonly fault?: GuestFault | undefined;
  /** Why a service guest can never run on this node: its systemd unit belongs to another Guest. */
  readonly conflict?: string | undefined;
  readonly startProblem?: GuestFault | undefined;
  readonly isStopSlow?: boolean | undefined;
  /** Ends the message of a guest that is simply stopped. */
  readonly stoppedRemark?: string;
}

const SHUTDOWN_SLOW = "ShutdownSlow";

const FAULTS: ReadonlySet<string> = new Set([
  "WaitingForCopy",
  ...["NoSpace", "IOError", "Panicked", "WatchdogFired", "EmulatorError", "NetworkLost", "TPMLost", "NotConfigured"],
  ...[CRASH_LOOP, UNIT_IS_ALIAS, UNRESPONSIVE, HUNG, SHUTDOWN_SLOW],
]);

/** Returns a fault that the new status has and the Guest's current status lacks. */
export function newFault(guest: Guest, { conditions }: GuestStatus): GuestFault | undefined {
  const [before, now] = [findCondition(guest, "Ready"), conditions?.find(({ type }) => type === "Ready")];
  if (now === undefined) return undefined;
  const { reason, message } = now;
  if (FAULTS.has(reason)) return reason === before?.reason ? undefined : { reason, message };
  return message.includes(ENABLED) && !before?.message.includes(ENABLED)
    ? { reason: UNIT_ENABLED, message }
    : undefined;
}

/**
 * Whether the guest has just ceased to run, so that Ready needs a new `lastTransitionTime` even if it was already
 * False. That time stands for the guest's last write when the lag of its copies is computed.
 */
export function beginsHalt(guest: Guest, state: GuestStatus["state"], { type, reason }: Finding): boolean {
  return (
    type === "Ready" && isHalted(state, reason) && !isHalted(guest.status?.state, findCondition(guest, type)?.reason)
  );
}

export function guestFindings(guest: Guest, facts: GuestFacts): Finding[] {
  return [withSlowStop(guest, facts, ready(guest, facts)), ...restartRequired(guest, facts)];
}

function withSlowStop(guest: Guest, { node, state, isStopSlow }: GuestFacts, found: Finding): Finding {
  if (!isStopSlow || state === "Stopped") return found;
  const slow = `is stopping on ${node}, but has not shut down for over a minute; ${forceStopAdvice(guest)}`;
  // A fault keeps its reason, because failovers depend on it.
  if (![state, "ProbeFailed"].includes(found.reason)) return { ...found, message: `${found.message}; it ${slow}` };
  return { ...found, status: "False", reason: SHUTDOWN_SLOW, message: slow };
}

function ready(guest: Guest, facts: GuestFacts): Finding {
  const { node, state, conflict, details, notServing, stoppedRemark = "" } = facts;
  const not = (reason: string, message: string): Finding => ({ type: "Ready", status: "False", reason, message });
  if (conflict !== undefined) return not("UnitTaken", conflict);
  // Two faults of a service guest's systemd unit are only appended to the Ready condition's message: the unit is
  // enabled at boot (the guest still works), or it has failed (the guest is already reported as stopped).
  const isRemark = facts.fault?.reason === UNIT_ENABLED || facts.fault?.reason === UNIT_FAILED;
  const [own, remark] = isRemark ? [undefined, `; ${facts.fault?.message}`] : [facts.fault, ""];
  if (own?.reason === UNRESPONSIVE) return not(own.reason, `on ${node}, ${own.message}`);
  if (state === "Running") {
    // A failed volume resize leaves the guest working, so it stays Ready.
    const fault = own ?? (details?.fault?.reason === NOT_GROWN ? undefined : details?.fault);
    if (fault !== undefined) return not(fault.reason, `on ${node}, ${fault.message}`);
    if (notServing !== undefined) return not("ProbeFailed", `runs on ${node}, but ${notServing}`);
    return { type: "Ready", status: "True", reason: state, message: `runs on ${node}${remark}${notReplicated(guest)}` };
  }
  if (state === "Stopped" && facts.startProblem !== undefined)
    return not(facts.startProblem.reason, `could not start on ${node}: ${facts.startProblem.message}`);
  const where = `${state === "Unknown" ? "has an unknown state" : `is ${state.toLowerCase()}`} on ${node}`;
  // Report a fault that this node saw, such as a crash, only if the guest has not run on another node since.
  if (own !== undefined && guest.status?.lastNodeName === node) return not(own.reason, `${where}: ${own.message}`);
  const more = state === "Unknown" && facts.message !== undefined ? `: ${facts.message}` : "";
  return not(state, `${where}${more}${remark}${state === "Stopped" ? stoppedRemark : ""}`);
}

function notReplicated({ spec }: Guest): string {
  const paths = (spec.container?.hostFolders ?? []).map(({ hostPath }) => hostPath);
  return paths.length === 0 ? "" : `; not replicated: the host's ${paths.join(", ")}`;
}

const NOT_GROWN = "VolumeNotGrown";

/**
 * Computes the RestartRequired condition. Once set, it turns False instead of being omitted: server-side apply would
 * not remove a condition that the agent of the guest's previous node also wrote.
 */
function restartRequired(guest: Guest, { state, details }: GuestFacts): Finding[] {
  const type = "RestartRequired";
  const before = findCondition(guest, type);
  if (state !== "Stopped" && details === undefined) return before === undefined ? [] : [before];
  const { pendingChanges = [], fault, obstacle } = details ?? {};
  if (fault?.reason === NOT_GROWN) return [{ type, status: "True", ...fault }];
  if (obstacle !== undefined) return [{ type, status: "True", ...obstacle }];
  if (pendingChanges.length > 0) {
    const message = `changes of ${pendingChanges.join(", ")} take effect when the guest is stopped and started`;
    return [{ type, status: "True", reason: "SpecChanged", message: message + hotPlugHint(guest, pendingChanges) }];
  }
  return before === undefined
    ? []
    : [{ type, status: "False", reason: "UpToDate", message: "no change waits for a restart" }];
}

function hotPlugHint({ spec: { machine } }: Guest, fields: readonly string[]): string {
  const isOff = machine?.driver === "QEMU" && machine.hotPlug !== "Enabled";
  return isOff && fields.some((field) => /(volumes|networks)$/.test(field))
    ? ". A machine that was started with machine.hotPlug: Enabled gets and loses volumes and cards while it runs"
    : "";
}
