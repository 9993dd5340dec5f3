/**
 * The load of this host and its guests over time, and the space of its pools: for the web page and for metrics. No
 * decision depends on it.
 */
export { NodeHistory } from "./node-history.ts";
export { Pools } from "./pools.ts";
export { serveUsage, type UsageSources } from "./serve.ts";
