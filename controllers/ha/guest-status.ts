/** The part of Guest.status that the CRM writes. Pure. */
import {
  findCondition,
  GUESTS,
  type Guest,
  type GuestStatus,
  MANAGERS,
  manualLock,
  NODE_CHANGED,
  NOT_CONFIRMED,
  type VmidTwins,
  vmidNotUnique,
} from "../../crds/index.ts";
import type { Write } from "../../lib/kube/index.ts";
import { type AssignedStatus, bind, NOT_PLACED } from "../binding.ts";
import { conditionPatch, conditionsOf, conditionWrite, type Finding } from "../conditions.ts";

export const VMID_UNIQUE = "VmidUnique";

/** Builds a Guest status with the condition VmidUnique. Undefined if the Guest has never had a vmid conflict. */
export function guestStatus(guest: Guest, twins: VmidTwins | undefined, now: string): GuestStatus | undefined {
  const { conditions } = guest.status ?? {};
  const { name, generation } = guest.metadata;
  if (twins === undefined && !conditions?.some(({ type }) => type === VMID_UNIQUE)) return undefined;
  return { conditions: conditionsOf([finding(name, twins)], conditions, generation, now) };
}

function finding(name: string, twins: VmidTwins | undefined): Finding {
  const type = VMID_UNIQUE;
  if (twins === undefined) return { type, status: "True", reason: "Unique", message: "no other Guest has its vmid" };
  const reason = "VmidNotUnique";
  if (twins.oldest !== name)
    return { type, status: "False", reason, message: `it is not started: ${vmidNotUnique(name, twins)}` };
  const younger = twins.younger.map((each) => `"${each}"`).join(", ");
  const message = `vmid ${twins.vmid} is in younger Guests too (${younger}), which are not started; delete or recreate them`;
  return { type, status: "False", reason, message };
}

/** Why the guest is not bound to an existing node, or undefined if it is. */
export function bindingProblem(
  guest: Guest,
  nodes: ReadonlySet<string>,
): Pick<Finding, "reason" | "message"> | undefined {
  const { name } = guest.metadata;
  const nodeName = guest.status?.nodeName;
  if (nodeName === undefined) {
    const condition = findCondition(guest, "Ready");
    const why = condition !== undefined && NOT_PLACED.has(condition.reason) ? condition.message : "one is being chosen";
    return { reason: "GuestNotBound", message: `Guest "${name}" has no node yet: ${why}` };
  }
  if (nodes.has(nodeName)) return undefined;
  const message = `Guest "${name}" is bound to "${nodeName}", and there is no ClusterNode "${nodeName}" in this namespace`;
  return { reason: "NodeNotFound", message };
}

/**
 * The condition Ready of a guest that no agent has reported. Undefined if the guests controller or a live agent is
 * about to set the condition.
 */
export function readyWithoutAgent(
  guest: Guest,
  nodes: ReadonlySet<string>,
  isReporting: (node: string) => boolean,
): Finding | undefined {
  const type = "Ready";
  const nodeName = guest.status?.nodeName;
  // The guests controller sets Ready for unplaced guests.
  if (nodeName === undefined) return undefined;
  const problem = bindingProblem(guest, nodes);
  if (problem !== undefined) return { type, status: "False", ...problem };
  if (isReporting(nodeName)) return undefined;
  const message = `the agent of ${nodeName}, which runs it, is silent and has not reported it yet`;
  return { type, status: "Unknown", reason: "AgentNotHeard", message };
}

/** The reasons of a Guest's condition Ready that only the controllers write. */
const OURS: ReadonlySet<string> = new Set([
  ...NOT_PLACED,
  "NodeNotFound",
  "AgentNotHeard",
  "ClusterNotFound",
  "ClusterNotReady",
]);

/** Whether the controllers still own the Guest's condition Ready. The agent owns it from its first report. */
export function awaitsAgent(guest: Guest): boolean {
  const ready = findCondition(guest, "Ready");
  return ready === undefined || OURS.has(ready.reason);
}

/** Writes the condition Ready of a guest that no agent has reported yet. Undefined if it is unchanged. */
export function initialReadyWrite(guest: Guest, ready: Finding, now: string): Write | undefined {
  return conditionWrite(GUESTS, guest, ready, MANAGERS.haGuests, now);
}

/**
 * Sets `status.state` and the condition Ready of a lost host's Guest to Unknown, until an agent reports it again. The
 * condition's message keeps the last reported state. Returns undefined if the Guest already has this condition.
 */
export function withdrawal(guest: Guest, now: string): Write | undefined {
  const { status } = guest;
  if (findCondition(guest, "Ready")?.reason === NOT_CONFIRMED) return undefined;
  const message = `it was ${status?.state ?? "not reported"} on ${status?.nodeName}, and nobody has confirmed that since ${now}: the host is lost, or has no quorum`;
  const unlocked = status?.lockHolder && { lock: manualLock(guest) ?? null, lockHolder: null };
  const fields = { state: "Unknown", ...unlocked };
  return conditionPatch(GUESTS, guest, unknownReady(NOT_CONFIRMED, message), MANAGERS.haGuests, now, fields);
}

/** The guest's state, or the last confirmed one if its host is lost or its new node has not reported yet. */
export function lastReportedState(guest: Guest): string | undefined {
  const { reason, message = "" } = findCondition(guest, "Ready") ?? {};
  if (reason === NODE_CHANGED) return "Running";
  return reason === NOT_CONFIRMED ? /^it was (\w+) on /.exec(message)?.[1] : guest.status?.state;
}

/**
 * Binds the guest to another node, and resets Ready in the same write so that the old node's report is not mistaken for
 * the new one's. After a live migration (`run` is set), the state stays Running.
 */
export function rebind(guest: Guest, given: AssignedStatus, now: string): Write {
  if (findCondition(guest, "Ready")?.status !== "True") return bind(guest, given, MANAGERS.ha);
  const message = `it ran on ${guest.status?.nodeName}, and the agent of ${given.nodeName} has not reported it yet`;
  const fields = { ...given, ...(given.run === undefined && { state: "Unknown" }) };
  return conditionPatch(GUESTS, guest, unknownReady(NODE_CHANGED, message), MANAGERS.ha, now, fields);
}

function unknownReady(reason: string, message: string): Finding {
  return { type: "Ready", status: "Unknown", reason, message };
}
