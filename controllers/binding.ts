import { GUESTS, type Guest, type GuestStatus } from "../crds/index.ts";
import { patch, type Write } from "../lib/kube/index.ts";

/** The fields of Guest.status that the controllers assign. */
export type AssignedStatus = Pick<
  GuestStatus,
  "nodeName" | "vmid" | "adoptedFrom" | "migrationUid" | "lastNodeName" | "run" | "volumes"
>;

/**
 * Binds a guest to a node or assigns its vmid. The patch requires the Guest's UID and resourceVersion to be unchanged,
 * because a new binding, a start, a lost status or a recreation would invalidate the decision.
 */
export function bind(guest: Guest, given: AssignedStatus, manager: string): Write {
  const { uid, resourceVersion } = guest.metadata;
  return patch(GUESTS, guest.metadata, { metadata: { uid, resourceVersion }, status: given }, manager, "status");
}

const REASONS = [
  "HostsAsked",
  "PlaceUnclear",
  "NotAdopted",
  "InitialNodeNotPossible",
  "NoNodeFits",
  "VmidTaken",
  "NoVmidLeft",
  "TemplateNotApplied",
] as const;
export type NotPlaced = (typeof REASONS)[number];

/** The reasons of the condition Ready of a guest without a node. */
export const NOT_PLACED: ReadonlySet<string> = new Set(REASONS);
