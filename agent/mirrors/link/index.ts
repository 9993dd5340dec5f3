/** Connections and requests between the agents of paired clusters. A certificate identifies at most one peer. */
export type { Secured } from "./gate.ts";
export type { Link } from "./link.ts";
export { Links } from "./links.ts";
