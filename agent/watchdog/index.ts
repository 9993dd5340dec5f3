/** The keeper of the watchdog on this host: installed, armed and asked by the agent. */

export { programOnHost } from "./install.ts";
export { KeeperCare } from "./keeper-care.ts";
export { watchdogHolder } from "./watchdog-holder.ts";
