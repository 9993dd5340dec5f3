/**
 * The agent's side of the keeper: installs and upgrades it, and arms and disarms the watchdog. A watchdog timeout is
 * published to the API server before it takes effect, so that the controllers always wait long enough.
 */

export { programOnHost } from "./install.ts";
export { KeeperSupervisor } from "./keeper-supervisor.ts";
export { watchdogHolder } from "./watchdog-holder.ts";
