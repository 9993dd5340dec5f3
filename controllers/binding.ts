import { GUESTS, type Guest, type GuestStatus } from "../crds/index.ts";
import { patch, type Write } from "../lib/kube/index.ts";

/** The values that controllers give to a guest. */
export type AssignedStatus = Pick<
  GuestStatus,
  "nodeName" | "vmid" | "adoptedFrom" | "migrationUid" | "lastNodeName" | "run" | "volumes"
>;

/**
 * Binds a guest to a node, or gives it its number. All who decide that write it in this way.
 *
 * The write holds only for the revision of the Guest that was judged. Any change since then may matter: another
 * binding, a run, a status that was lost, or an object that was made anew.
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
