/** Consistent sets of a guest's volumes, and what is built on them: GuestSnapshots, restores and clones. */
export { takeSet } from "./consistent-set.ts";
export { type ConsistentSet, ConsistentSets } from "./sets.ts";
