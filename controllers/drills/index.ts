/** Runs FailoverTests: clones a guest from a copy or backup, boots the clone off the guest's network, and checks it. */
export { drillsController } from "./controller.ts";
export { showDrills } from "./metrics.ts";
