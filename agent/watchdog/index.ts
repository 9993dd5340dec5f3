/** The keeper of the watchdog on this host: installed, armed and asked by the agent. */

export { programOnHost } from "./install.ts";
export { KeeperSupervisor } from "./keeper-supervisor.ts";
export { watchdogHolder } from "./watchdog-holder.ts";
