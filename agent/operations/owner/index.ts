/**
 * Starts, stops and moves the guests that are bound to this node, and prepares their disks. Before a guest is launched,
 * an uncached API read confirms its binding, and the start is recorded in the node's Lease and in Guest.status.
 */

export { alignChosenCopies } from "./common-snapshot.ts";
export { Departures } from "./departures.ts";
export { GuestOwner } from "./guest-owner.ts";
export { HotVolumes } from "./hot-volumes.ts";
export { turnIntoCopy } from "./lineage.ts";
export { GuestMedia } from "./media.ts";
export { StartChecks, type StartPermit } from "./start-checks.ts";
export { runsHere, type StoppedGuests, stoppedGuests } from "./stopped-guests.ts";
export { GuestStops } from "./stops.ts";
