/** FailoverTests: clones of copies and backups that are started, judged and removed. The only way in. */
export { drillsController } from "./controller.ts";
export { showDrills } from "./metrics.ts";
