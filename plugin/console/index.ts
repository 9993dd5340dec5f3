/**
 * Connections from a user to an agent, as for consoles and uploads, tunnelled through the API server and a relay pod.
 * The exports do not depend on a terminal, so that the web UI can use them too.
 */
export { type GuestSession, openGuest } from "./guest.ts";
export { openSession, type SessionContext } from "./session.ts";
export { UsageSession } from "./usage.ts";
