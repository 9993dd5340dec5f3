/** The operations of a node on the guests that it owns. */
export { GuestOwner, type StartPermit } from "./guest-owner.ts";
export { turnIntoCopy } from "./lineage.ts";
export { GuestMedia } from "./media.ts";
