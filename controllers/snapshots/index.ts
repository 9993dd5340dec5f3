/**
 * GuestSnapshots: whose turn they are, when they may be destroyed, and those that policies ask for. The only way in.
 */
export { snapshotsController } from "./controller.ts";
