import { QuorateError } from "../../../lib/errors.ts";

/**
 * Checks that a volume belongs to the Guest with the uid `guest`. A vmid or name is no proof, as both can be reused.
 * @param has the Guest uid stored on the volume; undefined if an older release created the volume
 * @param adopt for the error message: the command that reassigns the volume to this Guest
 * @throws QuorateError OtherGuest
 */
export function requireGuest(volume: string, has: string | undefined, guest: string | undefined, adopt: string): void {
  if (has !== undefined && has !== guest)
    throw otherGuest(volume, `belongs to another Guest object (uid ${has})`, adopt);
}

/** The error for a volume that belongs to another guest. @param adopt the command with which a user can reassign it */
export function otherGuest(volume: string, is: string, adopt: string): QuorateError {
  return new QuorateError(
    "OtherGuest",
    `${volume} ${is}, perhaps a deleted one; nothing of it is used or overwritten. Rename it on this node; or, to use it for this guest, adopt it: ${adopt}`,
  );
}
