/** The values that controllers give to guests: their numbers and nodes. The only way in. */
export { adoptGuest, bindingOf, type GuestAdoption } from "./adopt-guest.ts";
export type { FoundOnNode } from "./adopt-home.ts";
export { guestsController } from "./controller.ts";
export { allocateVmids } from "./ids.ts";
export { ledgersController } from "./ledgers.ts";
export { templatesController } from "./templates.ts";
export { noteUsed, reservedBefore, usedBefore } from "./used-vmids.ts";
