/** The disks that nodes hold, and the removal of a guest with its data. */
export { addDisks } from "./command.ts";
export { listDisks, showDisks } from "./list.ts";
