/**
 * The usage history of this host and its guests, and its pools' space, for the web UI and metrics. It is kept only in
 * memory, and no decision depends on it.
 */
export { NodeHistory } from "./node-history.ts";
export { Pools } from "./pools.ts";
export { serveUsage, type UsageSources } from "./serve.ts";
