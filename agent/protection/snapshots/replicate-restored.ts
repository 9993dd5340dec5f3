/** The last step of an in-place restore, from a snapshot or from a backup. */
import type { Guest } from "../../../crds/index.ts";
import type { SnapshotParts } from "./parts.ts";

/**
 * Replicates a guest's restored disks, so that a failover to an older copy cannot undo the restore.
 * @returns `message`, followed by a warning if no copy has received the disks
 * @throws if `signal` aborts, which leaves the restore unfinished for the next agent to repeat this step
 */
export async function replicateRestored(
  { finalSync }: Pick<SnapshotParts, "finalSync">,
  guest: Guest,
  message: string,
  signal: AbortSignal,
): Promise<string> {
  const warning = await finalSync(guest, signal);
  signal.throwIfAborted();
  return warning === undefined ? message : `${message}; ${warning}`;
}
