/**
 * Disks and copies that neither a guest nor a job uses: removed volumes, and what a move left on a node. They are
 * destroyed only on request. An expired copy becomes a recovery point, which stays until a person decides.
 */
export { isHeldElsewhere } from "./checks.ts";
export { Leftovers } from "./leftovers.ts";
