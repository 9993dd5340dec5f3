/** Connections with the agents of other clusters: trust, dialling, and questions over a link. */
export type { Secured } from "./gate.ts";
export type { Link } from "./link.ts";
export { Links } from "./links.ts";
