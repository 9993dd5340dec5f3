/** The source's access to `Guest.status.synchronous`. */
import { GUESTS, type Guest, type SyncRecord } from "../../../crds/index.ts";
import { patchStatus } from "../../runtime/index.ts";
import type { SyncParts } from "./parts.ts";

export function readGuest({ client, namespace }: SyncParts, name: string): Promise<Guest | undefined> {
  return client.get(GUESTS, { namespace, name });
}

/** Patches the record. Fails with a conflict if the Guest has changed since it was read. */
export async function writeRecord(
  parts: SyncParts,
  guest: Guest,
  change: { [K in keyof SyncRecord]?: SyncRecord[K] | null } | null,
): Promise<void> {
  const synchronous = change && { reason: null, message: null, ...change };
  await patchStatus(parts, GUESTS, guest, { synchronous }, guest.metadata);
  parts.log.info({ guest: guest.metadata.name, ...change }, "synchronous replication has changed its state");
}
