/** What the agent of a guest's node says of it in conditions. Pure. */
import { type Finding, findCondition, type Guest, type GuestState } from "../../crds/index.ts";
import type { GuestFault } from "./driver.ts";
import type { Health } from "./health.ts";

export interface GuestFacts extends Health {
  readonly node: string;
  readonly state: GuestState;
  /** What its driver says beside the state. */
  readonly message?: string | undefined;
  readonly fault?: GuestFault | undefined;
  /** Why it can never run here. */
  readonly conflict?: string | undefined;
  readonly startProblem?: GuestFault | undefined;
}

export function guestFindings(guest: Guest, facts: GuestFacts): Finding[] {
  return [ready(guest, facts), ...restartRequired(guest, facts)];
}

function ready(guest: Guest, facts: GuestFacts): Finding {
  const { node, state, conflict, details, notServing } = facts;
  const not = (reason: string, message: string): Finding => ({ type: "Ready", status: "False", reason, message });
  if (conflict !== undefined) return not("UnitTaken", conflict);
  if (state === "Running") {
    // A volume that does not grow leaves the guest working.
    const fault = facts.fault ?? (details?.fault?.reason === NOT_GROWN ? undefined : details?.fault);
    if (fault !== undefined) return not(fault.reason, `on ${node}, ${fault.message}`);
    if (notServing !== undefined) return not("ProbeFailed", `runs on ${node}, but ${notServing}`);
    return { type: "Ready", status: "True", reason: state, message: `runs on ${node}` };
  }
  if (state === "Stopped" && facts.startProblem !== undefined)
    return not(facts.startProblem.reason, `is not started on ${node}: ${facts.startProblem.message}`);
  // A failure counts only if it ended the guest's last run.
  if (facts.fault !== undefined && guest.status?.lastNodeName === node)
    return not(facts.fault.reason, `is ${state.toLowerCase()} on ${node}: ${facts.fault.message}`);
  const more = state === "Unknown" && facts.message !== undefined ? `: ${facts.message}` : "";
  return not(state, `is ${state.toLowerCase()} on ${node}${more}`);
}

const NOT_GROWN = "VolumeNotGrown";

/** Absent until it was true once. Then it stays, because the agent of another node cannot remove it. */
function restartRequired(guest: Guest, { state, details }: GuestFacts): Finding[] {
  const type = "RestartRequired";
  const before = findCondition(guest, type);
  if (state !== "Stopped" && details === undefined) return before === undefined ? [] : [before];
  const { pendingChanges = [], fault } = details ?? {};
  if (fault?.reason === NOT_GROWN) return [{ type, status: "True", ...fault }];
  if (pendingChanges.length > 0) {
    const message = `changes of ${pendingChanges.join(", ")} take effect when the guest is stopped and started`;
    return [{ type, status: "True", reason: "SpecChanged", message }];
  }
  return before === undefined
    ? []
    : [{ type, status: "False", reason: "UpToDate", message: "no change waits for a restart" }];
}
