/** Identifies the one failover for which a user accepts a loss of data. Pure. */
import { DATA_LOSS_ANNOTATION } from "../names.ts";
import type { DiskInventory, Guest, HAResource } from "../types.ts";
import { volumesOf } from "./guest-disks.ts";

type Inventories = readonly Pick<DiskInventory, "metadata" | "status">[];

/**
 * The value of `DATA_LOSS_ANNOTATION` that accepts the pending loss. A guest that still runs on a failed storage gets
 * several commands before it is recovered, so its start and that failure identify the failover instead.
 */
export function consentOf({ status }: HAResource, guest: Guest | undefined, inventories: Inventories) {
  return status?.state === "Recovery" ? status.command?.uid : ofFailure(guest, inventories);
}

export function hasConsent({ metadata, status }: HAResource, guest: Guest, inventories: Inventories): boolean {
  const given = metadata.annotations?.[DATA_LOSS_ANNOTATION];
  return given !== undefined && (given === status?.command?.uid || given === ofFailure(guest, inventories));
}

function ofFailure(guest: Guest | undefined, inventories: Inventories): string | undefined {
  const { lastNodeName, startTime } = guest?.status ?? {};
  const { storages = [] } = inventories.find(({ metadata }) => metadata.name === lastNodeName)?.status ?? {};
  const isUsed = ({ name }: { name: string }) =>
    guest !== undefined && volumesOf(guest).some((each) => each.storageName === name);
  const failures = storages.filter(isUsed).flatMap(({ failureTime }) => failureTime ?? []);
  return failures.length === 0 ? undefined : [startTime, ...failures].join(" ");
}
