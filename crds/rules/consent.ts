/** Identifies the one failover for which a user accepts a loss of data. Pure. */
import { DATA_LOSS_ANNOTATION } from "../names.ts";
import type { Guest, HAResource } from "../types.ts";

/**
 * The value of `DATA_LOSS_ANNOTATION` that accepts the pending loss. A guest that still runs on a failed storage gets
 * several commands before it is recovered, so its start identifies the failover instead.
 */
export function consentOf({ status }: Pick<HAResource, "status">, guest: Guest | undefined): string | undefined {
  return status?.state === "Recovery" ? status.command?.uid : ofStart(guest);
}

/** @param hasLostDisks whether the node on which the guest last ran cannot use its disks */
export function hasConsent({ metadata, status }: HAResource, guest: Guest, hasLostDisks: boolean): boolean {
  const given = metadata.annotations?.[DATA_LOSS_ANNOTATION];
  return given !== undefined && (given === status?.command?.uid || (hasLostDisks && given === ofStart(guest)));
}

function ofStart(guest: Guest | undefined): string | undefined {
  return guest?.status?.startTime && `started-${guest.status.startTime}`;
}
