/** Ids of guests and jobs, and the schedule of replication. The only way in. */
export { replicationController } from "./controller.ts";
export { adoptedCopies, readSchedule, storageProblem, targetOf } from "./jobs.ts";
export { lateFrom } from "./lateness.ts";
export { showCopies } from "./metrics.ts";
export { LONGEST_DELAY_SECONDS } from "./spread.ts";
