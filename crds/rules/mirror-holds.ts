/** What a mirror forbids its guest. The CRM, the agent's start gate and the mirrors controller all ask here. Pure. */
import { findCondition } from "../conditions.ts";
import { STORE_WENT_BACK } from "../names.ts";
import type { Cluster, Guest, GuestMirror } from "../types.ts";
import { isGuestOf, MIRROR_ANNOTATION, MIRROR_ENDED_ANNOTATION, WITHOUT_PEER_ANNOTATION } from "./mirrors.ts";

/** Whether the guest must be stopped at this site. */
export function mustStop(mirror: GuestMirror | undefined, guest: Guest): boolean {
  const phase = mirror?.status?.phase;
  return mirror !== undefined && phase !== undefined && phase !== "Active" && isGuestOf(mirror, guest);
}

/** The guests without those whose disks are a peer's to write. No schedule counts for these. */
export function withoutStandbys(guests: readonly Guest[], mirrors: readonly GuestMirror[] = []): readonly Guest[] {
  const byName = new Map(mirrors.map((mirror) => [mirror.metadata.name, mirror]));
  return byName.size === 0 ? guests : guests.filter((guest) => !isStandby(byName.get(guest.metadata.name), guest));
}

export function isStandby(mirror: GuestMirror | undefined, guest: Guest | undefined): boolean {
  return mirror?.status?.role === "Standby" && guest !== undefined && isGuestOf(mirror, guest);
}

/**
 * How `status.contactRequest` begins. It changes when a restore of the store is noticed, and again when that is
 * settled.
 */
export function storeMark(cluster: Cluster | undefined): string {
  const { status = "None", lastTransitionTime = "" } = findCondition(cluster, STORE_WENT_BACK) ?? {};
  return `${status[0]}${(Date.parse(lastTransitionTime) / 1000 || 0).toString(36)}-`;
}

/** @param boots ids of the boots of hosts that are known to be up */
export function isCleared({ status }: GuestMirror, cluster: Cluster | undefined, boots: readonly string[]): boolean {
  const { clearance, contactRequest, settings } = status ?? {};
  if (clearance === undefined || contactRequest?.startsWith(storeMark(cluster)) !== true) return false;
  return settings?.afterRestart === "Start" || clearance.witnesses.some((boot) => boots.includes(boot));
}

export interface Hold {
  readonly reason: "MirrorMissing" | "NotPrimary" | "WaitsForPeer";
  readonly message: string;
}

/** Why a guest with the annotation of a mirror does not start. Undefined: it may. */
export function startHold(
  guest: Guest,
  mirror: GuestMirror | undefined,
  cluster: Cluster | undefined,
  boots: readonly string[],
): Hold | undefined {
  const { name, namespace } = guest.metadata;
  if (mirror === undefined || !isGuestOf(mirror, guest)) return mirrorMissing(guest);
  if (mustStop(mirror, guest)) {
    const message = `this site is not the active primary of Guest "${name}"; see kubectl get guestmirror ${name} -n ${namespace}`;
    return { reason: "NotPrimary", message };
  }
  return mirror.status?.phase === "Active" && isCleared(mirror, cluster, boots) ? undefined : waitsForPeer(mirror);
}

/**
 * Holds a guest that was mirrored, by its annotation or its disks, and has no GuestMirror. The end of its mirror and a
 * person's confirmation release it.
 * @param epoch the highest `mirrorEpoch` of its disks; 0 without one
 */
export function missingRecordHold(guest: Guest, mirror: GuestMirror | undefined, epoch: number): Hold | undefined {
  const { annotations = {} } = guest.metadata;
  if (mirror !== undefined && isGuestOf(mirror, guest)) return undefined;
  const endedEpoch = Number(annotations[MIRROR_ENDED_ANNOTATION]?.split("/")[1]) || 0;
  const isReleased = epoch <= endedEpoch || WITHOUT_PEER_ANNOTATION in annotations;
  return isReleased && !(MIRROR_ANNOTATION in annotations) ? undefined : mirrorMissing(guest);
}

/** Confirms that a guest does not run at the peer. The value is unique, because agents ignore one that is spent. */
export function withoutPeerCommand({ metadata: { name, namespace } }: Guest): string {
  return `kubectl annotate guest ${name} -n ${namespace} --overwrite ${MIRROR_ANNOTATION}- ${WITHOUT_PEER_ANNOTATION}=$(date +%s)`;
}

function mirrorMissing(guest: Guest): Hold {
  const message = `Guest "${guest.metadata.name}" was mirrored and has no GuestMirror, so it cannot start or fail over. Restore its ClusterPeer and Mirror. Or, if it does not run at the other site: ${withoutPeerCommand(guest)}`;
  return { reason: "MirrorMissing", message };
}

export function waitsForPeer({ metadata: { name, namespace }, spec, status }: GuestMirror): Hold {
  const remedy = `kubectl annotate guestmirror ${name} -n ${namespace} --overwrite ${WITHOUT_PEER_ANNOTATION}=${status?.contactRequest ?? ""}`;
  const message = `Guest "${name}" may have been promoted at peer "${spec.peerName}", and does not start until the peer says that it was not. If you know that: ${remedy}`;
  return { reason: "WaitsForPeer", message };
}
