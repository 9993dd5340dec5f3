/**
 * Assigns guests their vmid and initial node, and applies templates. Invariants: a guest known to have a process or
 * disks is not placed as a new one, and no vmid is reused automatically.
 */
export { adoptGuest, bindingOf, type GuestAdoption, withOwner } from "./adopt-guest.ts";
export type { FoundOnNode } from "./adopt-home.ts";
export { guestsController } from "./controller.ts";
export { allocateVmids } from "./ids.ts";
export { ledgersController } from "./ledgers.ts";
export { templatesController } from "./templates.ts";
export { noteUsed, reservedBefore, usedBefore } from "./used-vmids.ts";
