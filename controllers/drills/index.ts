/** Runs FailoverTests: starts, checks and removes a clone of a copy or backup, never on the real guest's bridges. */
export { drillsController } from "./controller.ts";
export { showDrills } from "./metrics.ts";
