/**
 * Sessions between a user and an agent, tunnelled through the API server and the relay. The exports do not depend on a
 * terminal, so that the web UI can use them too.
 */
export { type GuestSession, openGuest } from "./guest.ts";
export { openSession, type SessionContext } from "./session.ts";
export { UsageSession } from "./usage.ts";
