import { QuorateError } from "../../../lib/errors.ts";

/**
 * Checks the owner of a volume. A vmid or a name may be used again, for example after a guest was deleted. So each
 * volume stores the uid of its Guest object, and is not used for any other.
 *
 * @param has the uid in the volume; undefined if an earlier version made the volume
 * @param adopt the command that gives the volume to the guest
 * @throws QuorateError OtherGuest
 */
export function requireGuest(volume: string, has: string | undefined, guest: string | undefined, adopt: string): void {
  if (has !== undefined && has !== guest)
    throw otherGuest(volume, `belongs to another Guest object (uid ${has})`, adopt);
}

/** The error for another guest's volume. `is` states the problem, and `adopt` is the command to reassign it. */
export function otherGuest(volume: string, is: string, adopt: string): QuorateError {
  return new QuorateError(
    "OtherGuest",
    `${volume} ${is}, perhaps a deleted one; nothing of it is used or overwritten. Rename it on this node; or, to use it for this guest, adopt it: ${adopt}`,
  );
}
