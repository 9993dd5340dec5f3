/** The source's access to `Guest.status.synchronous` and `pausesWithoutTarget`. */
import { GUESTS, type Guest, type SyncRecord } from "../../../crds/index.ts";
import { patchStatus } from "../../runtime/index.ts";
import type { SyncParts } from "./parts.ts";
import { hasOwnDisks } from "./runs.ts";
import type { SourceView } from "./step.ts";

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

/**
 * Records whether `Pause` applies, so that a failover's need for consent does not depend on the job. A source without
 * writable disks or a majority cannot lift it, because its guest is about to fail over.
 */
export async function recordPause(parts: SyncParts, view: SourceView): Promise<void> {
  const { node, guest, pauses, session, hasMajority } = view;
  const isOutdated = ({ status }: Guest) =>
    status?.nodeName === node && status.lastNodeName === node && (status.pausesWithoutTarget ?? false) !== pauses;
  if (guest === undefined || !isOutdated(guest)) return;
  const names = session && Object.keys(session.sizes);
  if (!pauses && !(hasMajority && (await hasOwnDisks(parts, guest, names, "Write")))) return;
  const current = await readGuest(parts, guest.metadata.name);
  if (current && isOutdated(current))
    await patchStatus(parts, GUESTS, current, { pausesWithoutTarget: pauses || null }, current.metadata);
}
