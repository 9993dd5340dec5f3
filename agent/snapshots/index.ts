/** Consistent sets of a guest's volumes. */
export { takeSet } from "./consistent-set.ts";
