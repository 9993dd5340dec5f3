/** The operations of a node on the guests that it owns. */

export { alignChosenCopies } from "./common-snapshot.ts";
export { Departures } from "./departures.ts";
export { GuestOwner, type StartPermit } from "./guest-owner.ts";
export { HotVolumes } from "./hot-volumes.ts";
export { turnIntoCopy } from "./lineage.ts";
export { GuestMedia } from "./media.ts";
export { runsHere, type StoppedGuests, stoppedGuests } from "./stopped-guests.ts";
