/**
 * Connections of a user to an agent, through the API server. They know no terminal, so that other front ends can use
 * them.
 */
export { type GuestSession, openGuest } from "./guest.ts";
export { openSession, type Place } from "./session.ts";
export { UsageSession } from "./usage.ts";
