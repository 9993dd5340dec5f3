/** Decides a node for each unplaced guest, or the reason why it gets none. Pure. */
import { awaitsTemplate, byAge, type Guest, isGuestOf } from "../../crds/index.ts";
import type { AssignedStatus, NotPlaced } from "../binding.ts";
import { importObstacle } from "./imported.ts";
import { type PlacementContext, Places } from "./placement.ts";
import { type Witnesses, whereaboutsOf } from "./whereabouts.ts";

export type Verdict =
  | { readonly given: AssignedStatus }
  /** The reason and message for the Guest's condition Ready. */
  | { readonly reason: NotPlaced; readonly message: string };

/** Guest -> its placement. Older guests are placed first, and count towards the load for later ones. */
export function decidePlaces(context: PlacementContext & Witnesses): ReadonlyMap<string, Verdict> {
  const verdicts = new Map<string, Verdict>();
  let { guests } = context;
  let places: Places | undefined;
  for (const guest of guests.filter(isUnplaced).sort(byAge)) {
    places ??= new Places(context);
    const verdict = decide(guest, { ...context, guests }, places);
    if ("given" in verdict) places.add(guest, verdict.given.nodeName);
    verdicts.set(guest.metadata.name, verdict);
    if ("given" in verdict) guests = guests.map((each) => (each === guest ? withGiven(guest, verdict.given) : each));
  }
  return verdicts;
}

function isUnplaced(guest: Guest): boolean {
  return (
    guest.status?.nodeName === undefined && guest.metadata.deletionTimestamp === undefined && !awaitsTemplate(guest)
  );
}

export function withGiven(guest: Guest, given: AssignedStatus): Guest {
  return { ...guest, status: { ...guest.status, ...given } };
}

/**
 * Refuses to give a Guest existing disks whose vmid another Guest has. This happens if the Guest's manifest was copied
 * from an export of the other one.
 */
function takenBy(guest: Guest, { vmid, adoptedFrom }: AssignedStatus, guests: readonly Guest[]): Verdict | undefined {
  const holder = adoptedFrom && guests.find((other) => other !== guest && other.status?.vmid === vmid);
  if (holder === undefined) return undefined;
  const { name, namespace = "" } = guest.metadata;
  const remedy = `kubectl quorate adopt ${name} -n ${namespace} --as-new`;
  const message = `the disks of vmid ${vmid} belong to Guest "${holder.metadata.name}". For disks of its own: ${remedy}`;
  return { reason: "PlaceUnclear", message };
}

function decide(guest: Guest, context: PlacementContext & Witnesses, places: Places): Verdict {
  const { vmid } = guest.spec;
  const holder = context.guests.find((other) => other !== guest && vmid !== undefined && other.status?.vmid === vmid);
  if (holder !== undefined && guest.status?.vmid === undefined) {
    const message = `Guest "${holder.metadata.name}" has vmid ${vmid}, which spec.vmid asks for; choose another one, or remove the field`;
    return { reason: "VmidTaken", message };
  }
  const standby = context.guestMirrors?.find((record) => vmid !== undefined && record.status?.vmid === vmid);
  if (standby !== undefined && !isGuestOf(standby, guest) && standby.status?.role === "Standby") {
    const message = `the copy of GuestMirror "${standby.metadata.name}" has vmid ${vmid}, which spec.vmid asks for; choose another one, or remove the field`;
    return { reason: "VmidTaken", message };
  }
  const whereabouts = whereaboutsOf(guest, context);
  if (whereabouts.is === "Known") return takenBy(guest, whereabouts.given, context.guests) ?? whereabouts;
  if (whereabouts.is !== "New") return { reason: whereabouts.is, message: whereabouts.message };
  const place = places.choose(guest);
  if (typeof place !== "string") return place;
  return importObstacle(guest, context.nodes) ?? { given: { nodeName: place } };
}
