/**
 * The agent's side of the keeper: installs and upgrades it, and arms and disarms the watchdog. A watchdog timeout is
 * published before it takes effect, so that the controllers wait long enough before they consider the host reset.
 */

export { programOnHost } from "./install.ts";
export { KeeperSupervisor } from "./keeper-supervisor.ts";
export { watchdogHolder } from "./watchdog-holder.ts";
