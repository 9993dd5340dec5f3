/**
 * Gives each ReplicationJob its ID, direction and next run time; agents transfer the data. Invariant: copies are
 * removed only when their job alone is deleted, never along with its namespace, Cluster or Guest.
 */
export { replicationController } from "./controller.ts";
export { adoptedCopies, readSchedule, storageProblem, targetOf } from "./jobs.ts";
export { lateFrom } from "./lateness.ts";
export { showCopies } from "./metrics.ts";
export { LONGEST_DELAY_SECONDS } from "./spread.ts";
