import { classify, QuorateError } from "../../../lib/errors.ts";
import type { SnapshotParts } from "./parts.ts";

/**
 * Waits until a stopped guest's disks are known to be current. After an etcd restore it may have run elsewhere, and a
 * snapshot or backup of its old disks would count as the newest, so that retention would remove better ones.
 * @throws QuorateError `Locked`, which callers retry
 */
export async function untilDisksAreCurrent(
  { mayBeOutdated, requests }: Pick<SnapshotParts, "mayBeOutdated" | "requests">,
  guestName: string,
  signal: AbortSignal,
): Promise<void> {
  if (!mayBeOutdated(guestName)) return;
  await requests.untilSettled(guestName, signal).catch((error: unknown) => {
    throw new QuorateError("Locked", classify(error).message);
  });
}
