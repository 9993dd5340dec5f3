/** Connections of a user to an agent, through the API server. They know no terminal, so that other front ends can use them. */
export { openSession, type Place } from "./session.ts";
